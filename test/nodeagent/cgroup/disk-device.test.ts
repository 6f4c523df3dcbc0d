import { expect, it } from 'vitest';
import { deviceNumber, diskDeviceOf, mountSource } from '../../../nodeagent/cgroup/disk-device.ts';

it('formats device numbers as major:minor, including large ones', () => {
  expect(deviceNumber(0xfe00)).toBe('254:0');
  expect(deviceNumber(0x10301)).toBe('259:1');
  expect(deviceNumber(0x10082c)).toBe('8:300');
});

it('finds the device of a file system with an anonymous device number in mountinfo', () => {
  const mountinfo =
    '30 1 0:27 / / rw,relatime shared:1 - btrfs /dev/sda2 rw,subvol=/\n31 30 0:5 / /proc rw - proc proc rw\n';
  expect(mountSource(mountinfo, '0:27')).toBe('/dev/sda2');
  expect(mountSource(mountinfo, '0:99')).toBeUndefined();
});

it('an in-memory file system has no disk device', async () => {
  expect(await diskDeviceOf('/proc')).toBeUndefined();
});
