import { expect, it } from 'vitest';
import { validateEnvironment } from '../../../../api/kinds/tasks/task-environment.ts';

it.each([
  ['1-', []],
  ['a b:', []],
  ['a=', ['main.envFrom[0].prefix']],
  ['ä', ['main.envFrom[0].prefix']],
])('the prefix %j follows the rule for variable names', (prefix, fields) => {
  const causes = validateEnvironment({ envFrom: [{ prefix, configMapRef: { name: 'c' } }] } as never, 'main');
  expect(causes.map(({ field }) => field)).toEqual(fields);
});
