import { expect, test } from 'vitest';
import { changeLine, changesBetween } from '../../../operations/objects/object-changes.ts';

const jobWith = (list: unknown[]) => ({
  apiVersion: 'v1',
  kind: 'Example',
  metadata: { name: 'a' },
  spec: { list },
});
const lines = (before: unknown[], after: unknown[]) =>
  changesBetween(jobWith(before), jobWith(after)).map((change) => changeLine(change, 200));

test('an added item of a named list is shown alone', () => {
  expect(lines([{ name: 'A' }], [{ name: 'B', value: '1' }, { name: 'A' }])).toEqual([
    'spec.list[B]: none → {"value":"1"}',
  ]);
});

test('a named list whose order has changed is shown whole', () => {
  expect(lines([{ name: 'A' }, { name: 'B' }, { name: 'C' }], [{ name: 'B' }, { name: 'A' }])).toEqual([
    expect.stringMatching(/^spec\.list: /),
  ]);
});

test('a command is shown as it was written', () => {
  expect(lines([], ['echo >&2'])).toEqual(['spec.list: [] → ["echo >&2"]']);
});
