import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { kubernetesYaml } from '../../../api/meta/yaml-options.ts';

/** The value that kubectl 1.34 parses from each scalar (checked with `kubectl label --local -o json`). */
test.each([
  ['0400', 256],
  ['-017', -15],
  ['08', 8],
  ['0o17', 15],
  ['0b11', 3],
  ['0x1F', 31],
  ['1_000', 1000],
  ['0_7', 7],
  ['1_000.5', 1000.5],
  ['+12', 12],
  ['.5', 0.5],
  ['1.', 1],
  ['12e03', 12_000],
  ['1.10', 1.1],
  ['00', 0],
  ['-0', 0],
  ['yes', true],
  ['y', true],
  ['On', true],
  ['OFF', false],
  ['n', false],
  ['~', null],
  ['1:30', '1:30'],
  ['190:20:30', '190:20:30'],
  ['2001-01-01', '2001-01-01'],
  ['2001-12-14t21:59:43.10-05:00', '2001-12-14t21:59:43.10-05:00'],
  ['=', '='],
  ['yEs', 'yEs'],
  ['"0400"', '0400'],
  ['!!str 0400', '0400'],
  ['!!int "07"', 7],
  ['!!bool "yes"', true],
  ['!!binary aGVsbG8=', 'hello'],
  ['!!timestamp 2001-01-01', '2001-01-01'],
])('%s is parsed as kubectl parses it', (text, value) => {
  expect(parse(text, kubernetesYaml)).toEqual(value);
});

test('keys remain strings as written, and merge keys are applied', () => {
  expect(parse('a: &a {0400: x, on: z}\nb: {<<: *a, 1.10: z}', kubernetesYaml)).toEqual({
    a: { '0400': 'x', on: 'z' },
    b: { '0400': 'x', on: 'z', '1.10': 'z' },
  });
});
