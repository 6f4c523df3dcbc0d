import { expect, it } from 'vitest';
import {
  containerSettingWarnings,
  containersAnnotation,
} from '../../../../api/kinds/tasks/container-settings.ts';

const warningsOf = (settings: unknown): string[] =>
  containerSettingWarnings({ [containersAnnotation]: JSON.stringify(settings) }, 'metadata', {
    containers: [{ name: 'a' }, { name: 'b' }],
  });

it.each([
  ['text', 'it is not a JSON object'],
  [{ c: {} }, '"c" is ignored, because no container has that name'],
  [{ a: [] }, 'a is ignored, because it is not an object'],
  [{ a: { user: 1000 } }, 'a.user is ignored, because it is not a string'],
  [{ a: { constructor: 1 } }, 'a: unknown field "constructor"'],
  [{ a: { ulimits: [{ name: 'files', soft: 1, hard: 1 }] } }, 'name (a resource such as nofile)'],
  [{ a: { ulimits: [{ name: 'core', soft: 1, hard: 1, max: 2 }] } }, 'a.ulimits: unknown field "max"'],
  [{ a: { after: [{ container: 'c', condition: 'Ready' }] } }, 'no container is named "c"'],
  [{ a: { after: [{ container: 'b', condition: 'Healthy' }] } }, '"Healthy" is read as Started'],
])('the settings %j get a warning', (settings, warning) => {
  expect(warningsOf(settings)).toEqual([expect.stringContaining(warning)]);
});

it('valid settings get no warning', () => {
  expect(
    warningsOf({ a: { user: '1', retries: -1, after: [{ container: 'b', condition: 'Ready' }] } }),
  ).toEqual([]);
});

it('the number of warnings is limited', () => {
  expect(warningsOf({ ...Array(1000).fill({}) })).toHaveLength(5);
});
