/** What Mesos' messages say of a node beside its resources: where it is, and what it is chosen by. Pure. */
import type { Node } from '../api/kinds/resources.ts';
import type { Attribute } from '../client/mesos/messages.ts';

/** Where Mesos' agents listen, unless the node says otherwise. */
const defaultAgentPort = 5051;

export function addressOf({ metadata, status }: Node): { hostname: string; ip: string; port: number } {
  const find = (wanted: string): string | undefined =>
    status.addresses?.find(({ type }) => type === wanted)?.address;
  const hostname = find('Hostname') ?? metadata.name;
  const port = status.daemonEndpoints?.kubeletEndpoint?.Port ?? defaultAgentPort;
  return { hostname, ip: find('InternalIP') ?? hostname, port };
}

/** The node's labels. */
export function attributesOf({ metadata }: Node): Attribute[] {
  const labels = Object.entries(metadata.labels ?? {});
  return labels.map(([name, value]) => ({ name, type: 'TEXT', text: { value } }));
}
