/** Real FUSE mounts that a test can make hang or break, as network file systems do. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

export const fuse = { isMet: existsSync('/dev/fuse'), reason: 'needs /dev/fuse', isOptional: true };

export interface FuseMount {
  /** The mount hangs while this process is suspended. */
  server: ChildProcess;
  /** Kills the server, after which every access to the mount fails. */
  break: () => Promise<void>;
}

/** Mounts an empty file system. The caller unmounts it. */
export function mountFuse(
  path: string,
  cleanUp: (end: () => Promise<void>) => void = onTestFinished,
): FuseMount {
  const device = openSync('/dev/fuse', 'r+');
  const stdio = ['ignore', 'ignore', 'ignore', device] as ['ignore', 'ignore', 'ignore', number];
  const options = 'fd=3,rootmode=40000,user_id=0,group_id=0,allow_other';
  execFileSync('mount', ['-i', '-c', '-t', 'fuse', '-o', options, 'test', path], { stdio });
  const server = spawn(process.execPath, [join(import.meta.dirname, 'fuse-server.ts')], {
    stdio,
  });
  closeSync(device);
  const exited = once(server, 'exit');
  const end = async (): Promise<void> => {
    server.kill('SIGKILL');
    await exited;
  };
  cleanUp(end);
  return { server, break: end };
}
