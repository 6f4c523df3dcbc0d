/** Checks that the machine's clock is synchronized, and agrees with the API server's. */
import { backdateMs } from '../../api/meta/certificates/certificate.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { HttpsTransport } from '../../client/transport/https-transport.ts';
import type { Clock } from '../../lib/clock.ts';
import { usesSystemd } from '../install/start-supervisor.ts';
import { type Finding, findingsOf } from './finding.ts';
import { type Host, query } from './host.ts';

const { ok, warning, failure } = findingsOf('clock');

/** API servers reject each other's new service account tokens if their clocks differ by more than this. */
export const toleratedSkewMs = 10_000;
export const synchronizeAdvice = 'run an NTP client, such as systemd-timesyncd or chrony, on every machine';

export interface ClockFacts {
  /** Whether the clock is synchronized by NTP. Undefined if the system does not report it. */
  isSynchronized?: boolean | undefined;
  /** How far this machine's clock is ahead of the API server's. Undefined if no API server responded. */
  aheadMs?: number | undefined;
  isServer: boolean;
}

export async function checkClock({ apiServer, clock, machine, home }: Host): Promise<Finding[]> {
  const [aheadMs, state] = await Promise.all([
    apiServer && clockAheadOf(apiServer, clock),
    usesSystemd(home) ? query('timedatectl', 'show', '--property=NTPSynchronized', '--value') : undefined,
  ]);
  const isSynchronized = state?.exitCode === 0 ? state.stdout.trim() === 'yes' : undefined;
  return judgeClock({ isSynchronized, aheadMs, isServer: machine.server !== undefined });
}

export function judgeClock({ isSynchronized, aheadMs, isServer }: ClockFacts): Finding[] {
  if (aheadMs !== undefined && Math.abs(aheadMs) > toleratedSkewMs) {
    const message = `this machine's clock is ${skewText(aheadMs)} the API server's`;
    return isServer && aheadMs > backdateMs
      ? [failure(`${message}, so the certificates that it signs are not valid yet`, synchronizeAdvice)]
      : [warning(message, synchronizeAdvice)];
  }
  if (isSynchronized === false)
    return [warning("this machine's clock is not synchronized", synchronizeAdvice)];
  if (aheadMs !== undefined) return [ok("this machine's clock agrees with the API server's")];
  return isSynchronized ? [ok("this machine's clock is synchronized")] : [];
}

export function skewText(aheadMs: number): string {
  return `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
}

/**
 * Returns how far the local clock is ahead of the Date header of an API server's response, to within a few
 * seconds. Returns undefined if the server does not respond in that time.
 */
async function clockAheadOf(config: ClusterConfig, clock: Clock): Promise<number | undefined> {
  const transport = new HttpsTransport({ config, deadlineMs: 3000 });
  try {
    const { headers } = await transport.request({ method: 'GET', path: '/version', headers: {} });
    const aheadMs = clock.now() - Date.parse(String(headers['date']));
    return Number.isNaN(aheadMs) ? undefined : aheadMs;
  } catch {
    return undefined;
  } finally {
    transport.close();
  }
}
