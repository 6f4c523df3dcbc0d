/** Tests when `gantry up`, `server` and `join` consider a node or a job ready. */

import { expect, test } from 'vitest';
import type { Node } from '../../api/kinds/resources.ts';
import { identify } from '../../cluster/host/process-identity.ts';
import { isReadyNow, waitForJobs } from '../../cluster/readiness.ts';
import { VirtualClock } from '../../lib/clock.ts';

const node = {
  status: {
    conditions: [{ type: 'Ready', status: 'True', lastHeartbeatTime: '1970-01-01T00:01:00Z' }],
    addresses: [{ type: 'InternalIP', address: '10.0.0.1' }],
  },
} as Node;
const agent = { ...identify(process.pid)!, restarts: 0, startedAs: '', startedAtMs: 60_500 };
const expected = { address: '10.0.0.1', replaces: undefined };

test('a status counts if the running agent wrote it', () => {
  expect(isReadyNow(node, agent, expected)).toBe(true);
});

test.each([
  ['is older than the agent', { ...agent, startedAtMs: 61_000 }, expected],
  ['is of an agent that has ended', { ...agent, startTime: 'earlier' }, expected],
  ['is of the agent that is being replaced', agent, { ...expected, replaces: agent }],
  ['is of another machine with the same name', agent, { ...expected, address: '10.0.0.2' }],
  ['was there before any agent started', undefined, expected],
])('a status does not count if it %s', (_why, running, wanted) => {
  expect(isReadyNow(node, running, wanted)).toBe(false);
});

test.each([
  ['when its last task is ready', { readyAtMs: 3000, timeoutMs: 60_000 }, 3],
  ['after 15 s if its last task never starts', { readyAtMs: Infinity, timeoutMs: 60_000 }, 15],
  ['without an error at the timeout', { readyAtMs: Infinity, timeoutMs: 5000 }, 5],
])('the wait for an Available job ends %s', async (_when, { readyAtMs, timeoutMs }, seconds) => {
  const clock = new VirtualClock();
  const startMs = clock.now();
  const job = () => ({
    metadata: { name: 'web' },
    spec: { type: 'Service', replicas: 3 },
    status: {
      readyReplicas: clock.now() - startMs < readyAtMs ? 2 : 3,
      conditions: [{ type: 'Available', status: 'True' }],
    },
  });
  const client = { list: async () => ({ items: [job()] }) } as never;
  const waited = waitForJobs(client, ['job.gantry.dev/web'], { home: {} as never, clock, timeoutMs });
  const endMs = waited.then(() => clock.now());
  await clock.advance(20_000);
  expect(Math.floor(((await endMs) - startMs) / 1000)).toBe(seconds);
});
