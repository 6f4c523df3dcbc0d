import { expect, test } from 'vitest';
import { parseJsonPath } from '../../../../api/kinds/custom/json-path.ts';

const object = { status: { conditions: [{ type: 'Created' }, { type: 'Running' }, { type: 'Succeeded' }] } };

/** The printer columns of Kubeflow's training jobs use `[-1:]` to select the latest condition. */
test.each<[string, string[]]>([
  ['[-1:]', ['Succeeded']],
  ['[0:2]', ['Created', 'Running']],
  ['[:-1]', ['Created', 'Running']],
  ['[5:]', []],
  ['[-1]', ['Succeeded']],
])('a JSON path with %s selects the matching list items', (items, types) => {
  expect(parseJsonPath(`.status.conditions${items}.type`)?.valuesIn(object)).toEqual(types);
});
