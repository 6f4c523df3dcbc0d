/** Tests a node's behavior while it cannot list network policies. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Client } from '../../../../client/client.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../lib/logger.ts';
import type { Start } from '../../../../nodeagent/hooks/hook.ts';
import { networkHook } from '../../../../nodeagent/hooks/network.ts';
import { NodePolicies } from '../../../../nodeagent/network/policies/node-policies.ts';
import { patience } from '../../../kit/eventually.ts';
import { record, task } from '../../../kit/nodeagent-objects.ts';

const services = { isKnown: true, slicesOfPeers: () => [], slicesClosedTo: () => [], onChange: () => {} };
const clock = new VirtualClock();
const own = record(task({ spec: { hostNetwork: false } }));
let directory: string;
let policies: NodePolicies;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-policies-'));
});
afterEach(async () => {
  await policies.stop();
  rmSync(directory, { recursive: true });
});

/** Creates the policy enforcer of a node whose API server fails every request with `reason`. */
function policiesWith(reason: 'Forbidden' | 'ServiceUnavailable'): NodePolicies {
  const refuse = () => Promise.reject(new ApiError(reason, 'no'));
  const client = { list: refuse, watch: refuse } as unknown as Client;
  policies = new NodePolicies({
    client,
    services,
    directory,
    logger,
    clock,
    nodeAddresses: ['10.0.0.1'],
    tasks: () => [own],
    taskRanges: () => ['10.64.0.0/24'],
  });
  return policies;
}

test("no container starts before its task's policy rules are in place, even on retries", async () => {
  const networks = { ensure: async () => ({ namespace: { path: '/n' }, address: '10.64.0.5' }) };
  const node = { networks, policies: policiesWith('ServiceUnavailable') };
  const start = { node, record: own, spec: {}, tasks: () => [own] } as unknown as Start;
  for (let attempt = 0; attempt < 2; attempt++) {
    const both = Promise.all([networkHook(start), networkHook(start)]);
    let isOver = false;
    void both.then(() => {
      isOver = true;
    });
    while (!isOver) await clock.advance(1_000);
    for (const refusal of await both) expect(refusal?.reason).toBe('NetworkNotReady');
  }
});

test('with an older API server, connections held for a service that is scaled to zero are allowed', async () => {
  policiesWith('Forbidden').start();
  await vi.waitFor(() => expect(policies.isAllowed('10.64.0.9', '10.64.0.5 . 80')).toBe(true), patience);
});
