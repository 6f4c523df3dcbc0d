/**
 * Decides which etcd a server runs after an upgrade. etcd opens data of its own minor version and of the one before.
 * Once all members run a newer minor version, the older one can no longer start.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { systemPath } from '../../lib/engines.ts';
import { tryCommand } from '../../nodeagent/command.ts';

export interface EtcdProgram {
  path: string;
  /** The 5 of etcd 3.5.16. Undefined if the program does not run. */
  minor: number | undefined;
}

/** A bare name is looked up in the system's directories only, because the supervisor does not search the engines. */
export async function examineEtcd(path: string): Promise<EtcdProgram> {
  const { stdout } = await tryCommand(path, ['--version'], { env: { PATH: systemPath } });
  const minor = /^etcd Version: 3\.(\d+)\./.exec(stdout)?.[1];
  return { path, minor: minor === undefined ? undefined : Number(minor) };
}

/** Returns whether `next` can take over the data of `current`. */
export function canReplace(current: EtcdProgram, next: EtcdProgram): boolean {
  if (current.minor === undefined || next.minor === undefined) return false;
  return next.minor === current.minor || next.minor === current.minor + 1;
}

/** Throws ApiError Conflict if `ofSystem`, which builds before 0.2.0 always run, cannot open the data of `current`. */
export function checkSystemEtcd(current: EtcdProgram, ofSystem: EtcdProgram): void {
  if (canReplace(current, ofSystem)) return;
  const found = ofSystem.minor === undefined ? 'is not installed' : `has the version 3.${ofSystem.minor}`;
  throw new ApiError(
    'Conflict',
    `the data of this server needs etcd 3.${current.minor}, but the build runs the system's etcd, which ${found}; run 'cp ${current.path} /usr/local/bin/' on each server, and try again`,
  );
}
