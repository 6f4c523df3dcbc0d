import { expect, it } from 'vitest';
import { findingsOf } from '../../../cluster/doctor/finding.ts';
import { enforce, ignoredChecks } from '../../../cluster/install/preflight.ts';

const port = findingsOf('ports').failure('port 2379 is taken', 'stop that program');
const range = findingsOf('ranges').failure('the range overlaps', 'choose another');
const rest = [findingsOf('disk').ok('enough'), findingsOf('clock').warning('not synchronized', 'run chrony')];
const fresh = { ignored: [], isInstalled: false };

it('a warning is printed with its advice, and does not stop the command', () => {
  expect(enforce(rest, fresh)).toEqual(['[clock] not synchronized; run chrony']);
});

it('failures stop the command, and the error says how to ignore them', () => {
  expect(() => enforce([port, range, ...rest], fresh)).toThrow(
    /\[ports\] port 2379 is taken; stop that program\n.*\[ranges\].*\n.*--ignore-preflight-errors ports,ranges$/,
  );
});

it('an ignored failure becomes a warning', () => {
  expect(() => enforce([port, range], { ...fresh, ignored: ignoredChecks('ports') })).toThrow('[ranges]');
  expect(enforce([port, range], { ...fresh, ignored: ignoredChecks('ports, ranges') })).toHaveLength(2);
  expect(enforce([port, range], { ...fresh, ignored: ignoredChecks('all') })).toHaveLength(2);
  expect(() => ignoredChecks('port')).toThrow(
    'there is no check "port"; use all, or some of programs, ports',
  );
});

it('only a taken port stops the command on an installed machine', () => {
  expect(enforce([range], { ...fresh, isInstalled: true })).toHaveLength(1);
  expect(() => enforce([port], { ...fresh, isInstalled: true })).toThrow('[ports]');
});
