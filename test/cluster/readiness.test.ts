/** Tests which Node status `gantry up`, `server` and `join` accept as proof that a node is Ready. */
import { expect, test } from 'vitest';
import type { Node } from '../../api/kinds/resources.ts';
import { identify } from '../../cluster/host/process-identity.ts';
import { isReadyNow } from '../../cluster/readiness.ts';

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
