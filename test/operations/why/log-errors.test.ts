import { expect, test } from 'vitest';
import { excerptOf, tellingLine } from '../../../operations/why/log-errors.ts';

const warning =
  '1:C 04 Jan 2027 16:26:12.100 # WARNING Memory overcommit must be enabled, or a save may fail';
const steps = Array.from({ length: 30 }, (_, at) => `step ${'abcdefghijklmnopqrstuvwxyzABCD'[at]}`);

test('a warning is the telling line only if the log has no error', () => {
  const fatal = '1:M 04 Jan 2027 16:26:12.200 # Bad file format reading the append only file';
  expect(tellingLine([fatal, warning])).toBe(fatal);
  expect(tellingLine([warning, 'ready'])).toBe(warning);
});

test('the excerpt has the telling line and the last lines', () => {
  const excerpt = excerptOf([warning, ...steps, 'giving up']);
  expect([excerpt.length, excerpt[0], excerpt.at(-4), excerpt.at(-1)]).toEqual([
    15,
    warning,
    '…',
    'giving up',
  ]);
});
