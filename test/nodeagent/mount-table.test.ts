import { expect, it } from 'vitest';
import { mountsIn } from '../../nodeagent/mount-table.ts';

it('tells a file system that has turned read-only from one that only would', () => {
  const table = [
    '30 1 7:0 /data /my\\040data rw,relatime shared:1 - xfs /dev/loop0 ro,attr2',
    '31 1 8:1 / /logs rw - ext4 /dev/sda1 rw,errors=remount-ro',
  ];
  expect(mountsIn(table.join('\n'))).toMatchObject([
    { id: '30', device: '7:0', path: '/my data', type: 'xfs', isReadOnly: true },
    { id: '31', device: '8:1', path: '/logs', type: 'ext4', isReadOnly: false },
  ]);
});
