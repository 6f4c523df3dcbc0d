/** Makes buildah yield to the machine's other processes, also where no cgroup does that. */

/**
 * The words that start a program with the highest OOM score and a tenth of the usual CPU weight. At nice 19 or with
 * SCHED_IDLE, a build would hardly advance on a busy machine. Niceness belongs to each thread, so it has to be set
 * before the program starts.
 */
export const withLowPriority = [
  '/bin/sh',
  '-c',
  'echo 1000 2>/dev/null >/proc/self/oom_score_adj; exec nice -n 10 "$@"',
  'sh',
] as const;

/** Reports whether the program does not exist. buildah itself ends with 127 if the command of a RUN does not. */
export function isNotFound(exitCode: number | undefined, lastError: string): boolean {
  return exitCode === 127 && /^(sh: .*)?nice: /.test(lastError);
}
