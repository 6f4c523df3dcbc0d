/** Keeps the resource limits of RUN instructions within those of this process. */

import { readFileSync } from 'node:fs';
import { hardLimit } from '../../lib/hard-limit.ts';

/** What buildah gives to RUN instructions. Version 1.43 fails if it may not raise a limit that far, as in a container. */
const buildahLimit = 1_048_576;

/** Returns buildah's flags for the hard limits that are lower. `limits` has the format of /proc/self/limits. */
export function limitFlags(limits: string = readFileSync('/proc/self/limits', 'utf8')): string[] {
  return Object.entries({ nofile: 'open files', nproc: 'processes' } as const).flatMap(([name, title]) => {
    const hard = hardLimit(limits, title) ?? buildahLimit;
    return hard < buildahLimit ? [`--ulimit=${name}=${hard}:${hard}`] : [];
  });
}
