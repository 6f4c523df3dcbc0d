/** What goes on in a node as long as nobody says which network policies there are. */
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

const services = { isKnown: true, slicesOfPeers: () => [], onChange: () => {} };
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

/** Of a node whose API server gives this answer, and no other. */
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

test('no container starts before there are rules for its task, however often it is tried', async () => {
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

test('beside an API server of an earlier build, who waits for a service without tasks is let through', async () => {
  policiesWith('Forbidden').start();
  await vi.waitFor(() => expect(policies.isAllowed('10.64.0.9', '10.64.0.5 . 80')).toBe(true), patience);
});
