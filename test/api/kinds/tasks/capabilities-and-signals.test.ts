import { expect, it } from 'vitest';
import { stopSignal } from '../../../../api/kinds/tasks/capabilities-and-signals.ts';

it.each([
  ['SIGTERM', 'TERM'],
  ['quit', 'QUIT'],
  ['15', '15'],
  ['SIGRTMIN+3', '37'],
  ['RTMIN', '34'],
  ['SIGRTMAX-1', '63'],
  ['37', '37'],
])('"%s" is the signal %s', (text, signal) => {
  expect(stopSignal(text)).toBe(signal);
});

it.each(['', 'SIG', 'SIGNOPE', '0', '65', 'SIGRTMIN+31', '3x', '+3', '-9'])(
  '"%s" is not a valid signal',
  (text) => {
    expect(stopSignal(text)).toBeUndefined();
  },
);
