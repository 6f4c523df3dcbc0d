import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { lastConsoleLines } from '../../../../../../nodeagent/runtime/oci/runtimes/vm/hypervisor.ts';
import { scratchPath } from '../../../../../kit/scratch-path.ts';

const routineOutput = `virtio_session_mount: Waiting for vhost-user socket connection...
virtio_session_mount: Received vhost-user socket connection
virtio_loop: Entry
[    0.331793] PCI: Fatal: No config space access function found\r
fv_queue_set_started: qidx=0 started=1
fv_queue_thread: Start for queue 0 kick_fd 11
[2027-01-06T06:14:16Z WARN  virtiofsd] Use of deprecated option format '-o': Please specify options without it
[2027-01-06T06:14:16Z INFO  virtiofsd] Waiting for vhost-user socket connection...
`;

it.each([
  ['', ''],
  ['qemu-system-x86_64: failed to initialize kvm\n', 'qemu-system-x86_64: failed to initialize kvm'],
  [
    'Kernel panic - not syncing: No working init found.\r\nCall Trace:\r\n',
    'Kernel panic - not syncing: No working init found.',
  ],
])('after the lines of every boot, the console output %j is reported as %j', async (output, expected) => {
  const directory = scratchPath('gantry-test-');
  mkdirSync(join(directory, 'own'), { recursive: true });
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'own/console.log'), routineOutput + output);
  expect(await lastConsoleLines(directory)).toBe(expected);
});
