import { expect, test } from 'vitest';
import { findReplacement } from '../../../../api/kinds/disruptions/surge-replacement.ts';
import { workloadAnnotation } from '../../../../api/kinds/names.ts';
import { task } from '../../../kit/nodeagent-objects.ts';

const podOf = (replicaSet: string, uid: string) =>
  task({
    metadata: {
      uid,
      annotations: { [workloadAnnotation]: `apps/v1 ReplicaSet ${replicaSet} ${replicaSet}` },
    },
    spec: { job: 'web', index: 0 },
  });

test('only a pod of the same ReplicaSet replaces a pod, although other ReplicaSets use its index too', () => {
  const [leaving, sibling, replacement] = [podOf('old', 'a'), podOf('new', 'b'), podOf('old', 'c')];
  expect(findReplacement(leaving, [leaving, sibling])).toBeUndefined();
  expect(findReplacement(leaving, [leaving, sibling, replacement])).toBe(replacement);
});
