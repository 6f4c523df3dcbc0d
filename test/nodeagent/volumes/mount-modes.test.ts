import { expect, it } from 'vitest';
import { recursionOf } from '../../../nodeagent/volumes/mount-modes.ts';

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
