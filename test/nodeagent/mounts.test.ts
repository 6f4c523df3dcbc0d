import { expect, it } from 'vitest';
import { parseMounts } from '../../nodeagent/mounts.ts';

it('parses mount points with escaped spaces and backslashes', () => {
  const table = 'proc /proc proc rw 0 0\ntmpfs /home/ann\\040lee/volumes/a\\134b tmpfs rw 0 0\n';
  expect(parseMounts(table)).toEqual(['/proc', '/home/ann lee/volumes/a\\b']);
});
