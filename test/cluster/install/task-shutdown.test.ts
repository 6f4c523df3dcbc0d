import { expect, test } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { isDrained } from '../../../cluster/install/task-shutdown.ts';

const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'logs', uid: '1', controller: true };
const replaceable = { metadata: { name: 'logs-n1', ownerReferences: [owner] } } as Task;
const bare = { metadata: { name: 'bare' } } as Task;

test('a shutdown terminates tasks only on a cordoned node, and only if all of them get replaced', () => {
  expect(isDrained({ spec: { unschedulable: true } }, [replaceable])).toBe(true);
  expect(isDrained({ spec: { unschedulable: true } }, [replaceable, bare])).toBe(false);
  expect(isDrained({ spec: {} }, [replaceable])).toBe(false);
});
