/** Tests how the scheduler builds its view of a pool from a NodePool and its nodes. */
import { expect, it } from 'vitest';
import { templateNode } from '../../../api/kinds/autoscaling/pool-template.ts';
import type { Node, NodePool } from '../../../api/kinds/resources.ts';
import { poolOf } from '../../../scheduler/cluster-autoscaler/pool.ts';

const nowMs = Date.parse('2030-01-01T01:00:00Z');
const template = { cpu: '4', memory: '8Gi', resources: {}, labels: {}, taints: [] };
const pool = {
  metadata: { name: 'big' },
  spec: {
    min: 1,
    max: 9,
    warm: 0,
    cost: 0,
    template,
    idleAfter: '2m',
    arrivesWithin: '5m',
    lostAfter: '15m',
  },
  status: { wanted: 4, leaving: ['leaving'] },
} as unknown as NodePool;

it('a machine that the controller is releasing is excluded, unless the autoscaler chose to remove it', () => {
  const lost = ['lost', 'leaving'].map((node) => ({ id: node, node, phase: 'Returning', since: '' }));
  const status = {
    ...pool.status,
    machines: [...lost, { id: 'well', node: 'well', phase: 'Joined', since: '' }],
  };
  const nodes = ['well', 'lost', 'leaving', 'new'].map((name) => templateNode(pool, name));
  const stranger: Node = { ...templateNode(pool, 'stranger'), metadata: { name: 'stranger' } };
  const seen = poolOf({ ...pool, status } as NodePool, {
    nodes: [...nodes, stranger],
    lastDecision: undefined,
    nowMs,
    monotonicMs: 0,
  });
  expect(seen.nodes.map(({ name }) => name)).toEqual(['well', 'leaving', 'new']);
  expect(seen).toMatchObject({ wanted: 4, idleAfterMs: 120_000, arrivesWithinMs: 300_000 });
  expect(seen.cost).toBeGreaterThan(0);
  expect(seen.outage).toBeUndefined();
});

it('the latest decision overrides the status, and a failed provider is not used before its retry time', () => {
  const failing = { ...pool, status: { ...pool.status, retryTime: '2030-01-01T01:01:00Z' } } as NodePool;
  const lastDecision = { wanted: 7, leaving: [] };
  expect(poolOf(failing, { nodes: [], lastDecision, nowMs, monotonicMs: 0 })).toMatchObject({
    wanted: 7,
    leaving: [],
    outage: "the pool's machine provider failed, and no cause was recorded",
  });
  expect(
    poolOf(failing, { nodes: [], lastDecision, nowMs: nowMs + 61_000, monotonicMs: 0 }).outage,
  ).toBeUndefined();
});

it("a NodePool's balancedBy label is passed on for choosing the machines to remove", () => {
  const balanced = { ...pool, spec: { ...pool.spec, balancedBy: 'zone' } };
  expect(poolOf(balanced, { nodes: [], lastDecision: undefined, nowMs, monotonicMs: 0 }).balancedBy).toBe(
    'zone',
  );
});
