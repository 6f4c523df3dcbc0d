import { expect, test } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { unlessOnlyUsage } from '../../../controllers/toolkit/usage-reports.ts';

test('a usage report is ignored unless something else has changed with it', () => {
  const old = {
    metadata: { name: 'a', resourceVersion: '1' },
    spec: {},
    status: { phase: 'Running' },
  } as Task;
  const metadata = { name: 'a', resourceVersion: '2' };
  const status = { phase: 'Running', usage: { windowSeconds: 60 } };
  const passes = (more: object): boolean =>
    unlessOnlyUsage({ type: 'updated', old, object: { ...old, metadata, status, ...more } as Task });
  expect(passes({})).toBe(false);
  expect(passes({ status: { ...status, phase: 'Succeeded' } })).toBe(true);
  expect(passes({ metadata: { ...metadata, labels: { app: 'b' } } })).toBe(true);
  expect(passes({ spec: { nodeName: 'n1' } })).toBe(true);
});
