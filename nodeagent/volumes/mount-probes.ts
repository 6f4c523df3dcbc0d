/**
 * Checks whether a mounted network or FUSE file system still works.
 *
 * Invariant: only child processes access the file system, and each mounted directory has one probe at a time. A
 * server that hangs therefore blocks neither the agent's threads nor a growing number of processes.
 */
import type { Clock } from '../../lib/clock.ts';
import { tryCommand } from '../command.ts';
import { mountAt } from '../mounts.ts';

export interface MountProblem {
  /** True if the mount will not recover, so that only a new mount helps. */
  isBroken: boolean;
  message: string;
}

/**
 * A client can answer some requests from its cache after its server has dropped it, so the probe asks for the file
 * system's size, the directory's attributes and the start of its listing.
 */
const script =
  'stat -f -- "$1" >/dev/null && stat --cached=never -- "$1" >/dev/null && ls -f -- "$1" | head -c 1 >/dev/null';

/** The errors from which no type of mount recovers. */
const permanentError =
  /Transport endpoint is not connected|transport endpoint shutdown|connection abort|Stale file handle/;
/** After an eviction, a Ceph client also returns these errors, and refuses to report the file system's size. */
const cephEvictionError =
  /Input\/output error|No such (file or directory|device)|cannot read file system information.*(denied|not permitted)/;
/** A soft mount or a FUSE driver returns these errors for as long as its server is unreachable. */
const outageError = /Input\/output error|Connection timed out|Host is down/;

/**
 * Interprets the error output of a probe of a mount of this type. Other errors than those above, such as a missing
 * permission, prove nothing.
 */
export function problemOfProbe(mountType: string, stderr: string): MountProblem | undefined {
  const message = stderr.trim().split(': ').at(-1) ?? '';
  if (permanentError.test(message) || (mountType.includes('ceph') && cephEvictionError.test(stderr)))
    return { isBroken: true, message };
  // XFS shuts down after a failed write to its log, and then refuses even to report attributes.
  if (mountType === 'xfs' && /^stat: .*Input\/output error/.test(stderr)) return { isBroken: true, message };
  // Some FUSE drivers for object stores can never list their root, although the files in it can be opened.
  if (mountType.startsWith('fuse') && stderr.startsWith('ls: ')) return undefined;
  return outageError.test(message) ? { isBroken: false, message } : undefined;
}

/**
 * Returns what is wrong with the mount at `path`, or undefined if it works or nothing is mounted there. Throws if the
 * probe timed out or could not run.
 */
async function probeMount(
  path: string,
  options: { signal: AbortSignal; timeoutMs: number },
): Promise<MountProblem | undefined> {
  const mount = await mountAt(path);
  if (!mount) return undefined;
  const { exitCode, stderr } = await tryCommand('sh', ['-c', script, 'sh', path], options);
  if (exitCode === undefined) throw new Error(`cannot check its file system: ${stderr.trim()}`);
  // The mount point may have been removed meanwhile, together with its container.
  if (stderr === '' || !(await mountAt(path))) return undefined;
  return problemOfProbe(mount.type, stderr);
}

/** Reports whether a mounter must replace the mount at `path`. Throws if the mount may yet recover. */
export async function isBrokenMount(path: string, signal: AbortSignal): Promise<boolean> {
  const problem = await probeMount(path, { signal, timeoutMs: 30_000 });
  if (problem && !problem.isBroken) throw new Error(`its file system is unavailable: ${problem.message}`);
  return problem !== undefined;
}

/** How long a file system may take to respond. A short failover of its server does not count as a problem. */
const patienceMs = 60_000;
/** How long the tasks that mount the same directory share a probe's result. */
const freshMs = 5000;

const unresponsive: MountProblem = { isBroken: false, message: `no response within ${patienceMs / 1000} s` };

/** The node's probes of the mounts of running containers. */
export class MountProbes {
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  /** The probes that are running or have just ended, by the directory that is mounted. */
  readonly #probes = new Map<string, { outcome: Promise<MountProblem | undefined>; endedMs?: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Returns what is wrong with the mount at `path`. Resolves within a minute, even if the probe hangs. */
  async problemAt(path: string): Promise<MountProblem | undefined> {
    const mount = await mountAt(path);
    const { signal } = this.#stopped;
    if (!mount || signal.aborted) return undefined;
    const problem = await this.#probe(`${mount.device} ${mount.root}`, path);
    return signal.aborted ? undefined : problem;
  }

  #probe(directory: string, path: string): Promise<MountProblem | undefined> {
    const clock = this.#clock;
    for (const [key, { endedMs = Number.POSITIVE_INFINITY }] of this.#probes)
      if (clock.monotonicMs() - endedMs >= freshMs) this.#probes.delete(key);
    const known = this.#probes.get(directory);
    if (known) return known.outcome;
    // The probe has no timeout: a second probe would hang too, and this one ends as soon as the server is back.
    const ended = probeMount(path, { signal: this.#stopped.signal, timeoutMs: 0 });
    const outcome = new Promise<MountProblem | undefined>((resolve) => {
      const timer = clock.after(patienceMs, () => resolve(unresponsive));
      void ended
        .catch(() => undefined)
        .then((problem) => {
          timer.cancel();
          resolve(problem);
          // Do not cache a broken result, because the mount that replaces a broken one can get the same device number.
          if (problem?.isBroken) this.#probes.delete(directory);
          else
            this.#probes.set(directory, { outcome: Promise.resolve(problem), endedMs: clock.monotonicMs() });
        });
    });
    this.#probes.set(directory, { outcome });
    return outcome;
  }
}
