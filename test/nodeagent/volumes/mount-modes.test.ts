import { expect, it } from 'vitest';
import { mountStatus, recursionOf } from '../../../nodeagent/volumes/mount-modes.ts';

it('recursiveReadOnly needs Linux 5.12, and only Enabled insists on it', () => {
  const mount = (recursiveReadOnly: string) => ({
    name: 'v',
    mountPath: '/v',
    readOnly: true,
    recursiveReadOnly,
  });
  expect(['Disabled', 'IfPossible', 'Enabled'].map((mode) => recursionOf(mount(mode), '6.1.0-9'))).toEqual([
    false,
    true,
    true,
  ]);
  expect(recursionOf(mount('IfPossible'), '5.4.0')).toBe(false);
  expect(() => recursionOf(mount('Enabled'), '5.4.0')).toThrow('needs Linux 5.12');
});

it.each([
  [{ readOnly: false }, '6.1.0', {}],
  [{ readOnly: true }, '6.1.0', { readOnly: true, recursiveReadOnly: 'Disabled' }],
  [
    { readOnly: true, recursiveReadOnly: 'IfPossible' },
    '6.1.0',
    { readOnly: true, recursiveReadOnly: 'Enabled' },
  ],
  [
    { readOnly: true, recursiveReadOnly: 'IfPossible' },
    '5.10.0',
    { readOnly: true, recursiveReadOnly: 'Disabled' },
  ],
])('the status of a mount with %j on Linux %s has %j', (given, kernel, reported) => {
  const mount = { name: 'data', mountPath: '/data' };
  expect(mountStatus({ ...mount, ...given }, kernel)).toEqual({ ...mount, ...reported });
});
