import { expect, test } from 'vitest';
import { currentRevision } from '../../../../controllers/workloads/kubernetes/revisions.ts';

test('of two revisions with the same template, the one with the higher number is current', () => {
  const spec = { template: { $patch: 'replace', metadata: {}, spec: { containers: [{ name: 'main' }] } } };
  const revisions = [1, 2].map((revision) => ({
    metadata: { name: `web-${revision}`, creationTimestamp: `2030-01-0${revision}T00:00:00Z` },
    data: { spec },
    revision,
  }));
  expect(currentRevision({ spec } as never, revisions as never)?.revision).toBe(2);
});
