/** Lets a component wait for an API server that starts at the same time, instead of failing and backing off. */
import { connect } from 'node:net';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { endpointOf } from '../../lib/outbound/route.ts';
import { poll } from '../../lib/poll.ts';
import type { ClusterConfig } from './cluster-config.ts';

const pollMs = 40;
/** After this time, the component's own retries and its failover to other servers take over. */
const limitMs = 4000;

/** Resolves when the server's port no longer refuses connections, or after four seconds. Never rejects. */
export async function waitForServerStart(
  { server, proxyUrl }: Pick<ClusterConfig, 'server' | 'proxyUrl'>,
  clock: Clock = systemClock,
): Promise<void> {
  if (proxyUrl !== undefined || !URL.canParse(server)) return;
  await poll(async () => !(await isRefused(new URL(server))), {
    clock,
    intervalMs: pollMs,
    timeoutMs: limitMs,
  });
}

function isRefused(url: URL): Promise<boolean> {
  const socket = connect({ ...endpointOf(url), timeout: 500 });
  return new Promise<boolean>((resolve) => {
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'));
    for (const event of ['connect', 'timeout']) socket.once(event, () => resolve(false));
  }).finally(() => socket.destroy());
}
