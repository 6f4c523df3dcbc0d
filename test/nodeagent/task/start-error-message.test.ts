import { expect, it } from 'vitest';
import { startErrorMessage } from '../../../nodeagent/task/start-error-message.ts';

it.each([
  [
    'runc create failed: unable to start container process: exec: "nope": executable file not found in $PATH',
    'exec: "nope": executable file not found in $PATH',
  ],
  [
    'failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "nope": stat nope: no such file or directory: unknown',
    'exec: "nope": stat nope: no such file or directory: unknown',
  ],
  [
    'runc create failed: unable to start container process: error during container init: error mounting "/run/g/c/8b-0-2/mounts/0" to rootfs at "/etc/passwd": mount /proc/self/fd/7:/etc/passwd (via /proc/self/fd/12), flags: 0x5006: not a directory',
    'failed to mount a volume at /etc/passwd in the container: not a directory (cannot mount a directory onto a file, or a file onto a directory)',
  ],
  ['unable to get oom kill count', 'the memory limit is too low for the container to start'],
  [`ENOSPC: no space left on device, mkdir '/var/lib/gantry/volumes/1'`, 'ENOSPC: no space left on device'],
  [
    'mount --bind: mount: /var/lib/gantry/volumes/1/x: wrong fs type',
    'mount --bind: mount: <internal node agent path>: wrong fs type',
  ],
  ['configmap "conf" has no key "a"', 'configmap "conf" has no key "a"'],
])('rewrites the start error %j as %j', (said, words) => {
  expect(startErrorMessage(said, ['/var/lib/gantry', '/run/g'])).toBe(words);
});
