/** The master's identity, version and flags, shared by the v1 operator API and the legacy endpoints. */
import type { MasterInfo } from '../../client/mesos/messages.ts';
import type { MasterView } from './master-view.ts';

/** The Mesos version whose API this master implements. */
export const mesosVersion = '1.11.0';

export function masterInfo({ id, facts: { info } }: MasterView): MasterInfo {
  const { hostname = '' } = info;
  return {
    ...info,
    id,
    version: mesosVersion,
    address: { hostname, port: info.port },
  };
}

export function versionInfo({ facts }: MasterView): {
  version: string;
  build_date: string;
  build_time: number;
  build_user: string;
} {
  const seconds = Math.floor(facts.startedMs / 1000);
  return {
    version: mesosVersion,
    build_date: new Date(facts.startedMs).toISOString().slice(0, 19).replace('T', ' '),
    build_time: seconds,
    build_user: 'gantry',
  };
}

/** Returns the Mesos master flags that correspond to this master's behavior. */
export function flagsOf({ facts: { info } }: MasterView): Record<string, string> {
  return {
    allocation_interval: '1secs',
    allocator: 'HierarchicalDRF',
    hostname: info.hostname ?? '',
    offer_timeout: '1mins',
    port: String(info.port),
    version: 'false',
  };
}
