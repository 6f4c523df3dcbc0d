import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createUnderConmon } from '../../../../nodeagent/runtime/oci/conmon.ts';
import { identify, isRunning } from '../../../../nodeagent/runtime/process-id.ts';
import { eventually } from '../../../kit/eventually.ts';

/** A fake conmon that daemonizes, as the real one does, and then hangs. */
const hanging = `#!/bin/sh
while [ "$1" != -P ]; do shift; done
sleep 600 &
echo $! > "$2"
`;

it('the agent kills a hung conmon so that it does not block its task', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-conmon-'));
  const conmon = join(directory, 'conmon');
  writeFileSync(conmon, hanging, { mode: 0o755 });
  const places = { bundle: directory, runDirectory: directory, exitDirectory: directory };
  const created = createUnderConmon({
    ...places,
    conmon,
    runc: 'runc',
    runcFlags: [],
    socketDirectory: directory,
    cid: 'c-0',
    logPath: join(directory, 'log'),
    terminal: false,
    stdin: undefined,
    timeoutMs: 500,
    cpuMilli: 10,
  });
  const pidFile = join(directory, 'conmon.pid');
  const background = await eventually('it hangs', () => identify(Number(readFileSync(pidFile, 'utf8'))));
  await expect(created).rejects.toThrow('within 500 ms; its CPU limit of 10m may be too low');
  await eventually('it is gone', () => !isRunning(background));
  rmSync(directory, { recursive: true });
});
