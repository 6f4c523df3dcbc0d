import { expect, it } from 'vitest';
import { mountHolding, parseMounts } from '../../nodeagent/mounts.ts';

it('parses mount points with escaped spaces and backslashes', () => {
  const table = 'proc /proc proc rw 0 0\ntmpfs /home/ann\\040lee/volumes/a\\134b tmpfs rw 0 0\n';
  expect(parseMounts(table)).toEqual(['/proc', '/home/ann lee/volumes/a\\b']);
});

it('finds the topmost mount that holds a path, and how it propagates', () => {
  const table = [
    '1 0 8:1 / / rw shared:1 - ext4 /dev/a rw',
    '2 1 8:2 / /my\\040data rw shared:2 - ext4 /dev/b rw',
    '3 2 8:3 / /my\\040data rw master:3 - ext4 shared:4 rw',
  ].join('\n');
  expect(mountHolding('/my data/x', table)).toEqual({
    mountPoint: '/my data',
    isShared: false,
    isSlave: true,
  });
  expect(mountHolding('/my database', table)).toEqual({ mountPoint: '/', isShared: true, isSlave: false });
});
