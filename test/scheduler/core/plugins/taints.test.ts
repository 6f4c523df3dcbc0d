/**
 * Tests cordoned and not-ready nodes, and their taints. The taint cases adapted from kube-scheduler are in
 * peers/.
 */
import { describe, expect, it } from 'vitest';
import type { Taint } from '../../../../api/kinds/nodes/node.ts';
import type { Toleration } from '../../../../api/kinds/tasks/task-spec.ts';
import { CoreCluster } from '../../core-cluster.ts';

const dedicated: Taint = { key: 'dedicated', value: 'user1', effect: 'NoSchedule' };

describe('cordon and readiness', () => {
  it('a cordoned node gets no new tasks', () => {
    const cluster = new CoreCluster({ n1: { cordoned: true }, n2: {} });
    expect(cluster.answer()).toBe('n2');
    expect(new CoreCluster({ n1: { cordoned: true } }).answer()).toBe('0/1 nodes are available: 1 cordoned');
  });

  it('a task that tolerates the cordon can be placed on a cordoned node', () => {
    const tolerations: Toleration[] = [
      { key: 'node.kubernetes.io/unschedulable', operator: 'Exists', effect: 'NoSchedule' },
    ];
    expect(new CoreCluster({ n1: { cordoned: true } }).answer({ tolerations })).toBe('n1');
  });

  it('a node that is not ready gets no tasks, whatever they tolerate', () => {
    const tolerations: Toleration[] = [{ operator: 'Exists' }];
    expect(new CoreCluster({ n1: { ready: false } }).answer({ tolerations })).toBe(
      '0/1 nodes are available: 1 not ready',
    );
  });

  it('the message names an untolerated taint', () => {
    expect(new CoreCluster({ n1: { taints: [dedicated] } }).answer()).toBe(
      '0/1 nodes are available: 1 untolerated taint dedicated=user1:NoSchedule',
    );
  });
});
