import { expect, test } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import { containerOf } from '../../../../api/server/verbs/task-container.ts';
import { logSources } from '../../../../operations/watch/task-logs.ts';

const taskWith = (name: string) =>
  ({
    metadata: { name: 'web', annotations: { 'kubectl.kubernetes.io/default-container': name } },
    spec: { containers: [{ name: 'proxy' }, { name: 'main' }] },
  }) as unknown as Task;

test('exec and logs use the annotated container, unless the user names one or it does not exist', () => {
  expect([null, '', 'proxy'].map((name) => containerOf(taskWith('main'), name))).toEqual([
    'main',
    'main',
    'proxy',
  ]);
  expect(logSources(taskWith('main'), { all: false })).toMatchObject([{ container: 'main' }]);
  expect(() => containerOf(taskWith('gone'), null)).toThrow('choose one of: [proxy main]');
  expect(logSources(taskWith('gone'), { all: false })).toMatchObject([{ container: 'proxy' }]);
});
