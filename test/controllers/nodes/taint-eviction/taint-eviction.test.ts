/** Tests that NoExecute taints evict the tasks on a node that do not tolerate them. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Node, Task } from '../../../../api/kinds/resources.ts';
import { decideTaintEvictions } from '../../../../controllers/nodes/taint-eviction/decide.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const nowMs = Date.parse('2026-01-01T00:01:00Z');
const key = 'example.com/repair';
const taint = { key, effect: 'NoExecute', timeAdded: '2026-01-01T00:00:55Z' };

const node = (...taints: object[]) => ({ metadata: { name: 'n1' }, spec: { taints } }) as unknown as Node;
const task = (tolerations: object[], startTime = '2026-01-01T00:00:00Z') =>
  ({ metadata: {}, spec: { tolerations }, status: { phase: 'Running', startTime } }) as unknown as Task;

describe('a task is evicted', () => {
  const tolerating = (tolerationSeconds?: number) => ({ key, operator: 'Exists', tolerationSeconds });
  it.each<[string, Task, object[], boolean, number | undefined]>([
    ['at once without a toleration', task([]), [taint], true, undefined],
    ['never when it tolerates the taint for ever', task([tolerating()]), [taint], false, undefined],
    ['when its toleration expires', task([tolerating(5)]), [taint], true, undefined],
    ['not before its toleration expires', task([tolerating(9)]), [taint], false, 4000],
    ['by the shortest of its tolerations', task([tolerating(9), tolerating(7)]), [taint], false, 2000],
    ['counted from its own start', task([tolerating(5)], '2026-01-01T00:00:58Z'), [taint], false, 3000],
    [
      'by the taint it does not tolerate',
      task([tolerating()]),
      [taint, { ...taint, key: 'b' }],
      true,
      undefined,
    ],
    ['never for other effects', task([]), [{ ...taint, effect: 'NoSchedule' }], false, undefined],
  ])('%s', (_when, one, taints, isNow, nextMs) => {
    const departures = decideTaintEvictions(node(...taints), [one], nowMs);
    expect([departures.now.length === 1, departures.nextMs]).toEqual([isNow, nextMs]);
  });
});

describe('a node with a NoExecute taint', () => {
  let plane: ControlPlane;
  beforeEach(async () => {
    plane = await ControlPlane.start();
    await plane.addNode('n1');
  });
  afterEach(() => plane.stop());

  it('has its tasks evicted with a DisruptionTarget condition, except those that tolerate the taint', async () => {
    const containers = [{ name: 'main', command: ['sleep', '1'] }];
    for (const name of ['a', 'b']) {
      const tolerations = name === 'b' ? [{ operator: 'Exists' as const }] : [];
      await plane.client.create(Task, {
        metadata: { namespace: 'default', name },
        spec: { containers, tolerations },
      });
    }
    await plane.report(['a', 'b'], 'Running');
    plane.startControllers();
    const body = { spec: { taints: [{ key, effect: 'NoExecute' }] } };
    await plane.client.patch(Node, { name: 'n1' }, { type: 'merge', body });
    await vi.waitFor(async () => {
      const [a, b] = await plane.tasks();
      expect(a?.metadata.deletionTimestamp).toBeDefined();
      expect(a?.status.conditions).toContainEqual(
        expect.objectContaining({ type: 'DisruptionTarget', reason: 'DeletionByTaintManager' }),
      );
      expect(b?.metadata.deletionTimestamp).toBeUndefined();
    }, patience);
  });
});
