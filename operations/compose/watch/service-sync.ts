/**
 * Brings the containers of one service up to date with its watched files. It numbers the changes, and remembers for
 * each container the last one that it has got, so a new container gets all changes since watching began.
 */

import { Task } from '../../../api/kinds/resources.ts';
import { restartAnnotation } from '../../../api/kinds/tasks/compose-annotations.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { counted } from '../../../lib/plural.ts';
import type { Mount } from '../file/mounts.ts';
import {
  type CommandResult,
  type FileCopy,
  hasSnapshot,
  type RunCommand,
  readSnapshot,
  writeSnapshot,
} from './container-files.ts';
import { containerPathOf, type WatchRule } from './rules.ts';
import type { FileChange } from './tree-watcher.ts';

export interface SyncOptions {
  rules: readonly WatchRule[];
  /** The service's mounts, if its bind mounts are live. */
  liveMounts: readonly Mount[];
  /** The words that come before `tar` and the other programs, if the image's own are not used. */
  toolPrefix: readonly string[];
  client: Pick<Client, 'patch'>;
  clock: Clock;
  exec(task: Task, command: string[], input?: Buffer): Promise<CommandResult>;
  report(message: string, isProblem?: boolean): void;
}

interface Change {
  number: number;
  /** The number of the last change that removed the path. */
  removedAt: number;
}

interface Progress {
  /** The number of the last change that the container has got. */
  number: number;
  /** Unset until the container has been compared with the changes from before its start. */
  isCaughtUp?: boolean;
  /** The restart count of the container whose restart is awaited, and when to stop waiting. */
  restart?: { count: number; deadlineMs: number };
  failures: number;
}

/** How long a restart may take beyond the container's grace period. */
const restartMarginMs = 60_000;

/** Whether a container must keep its synced files when it restarts. */
export function keepsFiles(rules: readonly WatchRule[]): boolean {
  return rules.some(({ effect }) => effect === 'restart') && rules.some(({ target }) => target !== undefined);
}

export class ServiceSync {
  readonly #options: SyncOptions;
  readonly #changes = new Map<WatchRule, Map<string, Change>>();
  readonly #progress = new Map<string, Progress>();
  /** The last change that any container of a task has got, by the task's UID. */
  readonly #lastDelivered = new Map<string, number>();
  #number = 0;
  /** The last change that a deployment of the service has seen. */
  #deployedNumber = 0;

  constructor(options: SyncOptions, initial: readonly FileChange[]) {
    this.#options = options;
    for (const rule of options.rules.filter(({ effect }) => effect !== 'rebuild')) {
      this.#changes.set(rule, new Map());
      if (rule.initialSync) this.#record(rule, initial);
    }
  }

  add(changes: readonly FileChange[]): void {
    const rules = [...this.#changes.keys()].filter((rule) => changes.some(({ path }) => rule.matches(path)));
    if (rules.length > 0) this.#number++;
    for (const rule of rules) this.#record(rule, changes);
  }

  #record(rule: WatchRule, changes: readonly FileChange[]): void {
    const known = this.#changes.get(rule)!;
    for (const { path, type, isRemoved } of changes) {
      // The target directory itself is never removed, because it may hold much more than the watched files.
      if (!rule.matches(path) || (path === rule.path && type === 'directory')) continue;
      const removedAt = isRemoved ? this.#number : (known.get(path)?.removedAt ?? -1);
      known.set(path, { number: this.#number, removedAt });
    }
  }

  /** Notes that a deployment is about to read the files. */
  noteDeployment(): void {
    this.#deployedNumber = this.#number;
  }

  /** Returns whether the service has crashed or exited, and files have changed since. Nothing can be copied into it then. */
  needsDeployment(tasks: readonly Task[]): boolean {
    const hasFailed = tasks.every(({ status }) => status.phase === 'Failed' || status.phase === 'Succeeded');
    return (
      this.#number > this.#deployedNumber &&
      tasks.some(
        (task) =>
          (statusOf(task)?.state.waiting?.reason === 'CrashLoopBackOff' ||
            (hasFailed && (task.status.phase === 'Failed' || task.spec.restartPolicy === 'Always'))) &&
          this.#number > (this.#lastDelivered.get(task.metadata.uid!) ?? 0),
      )
    );
  }

  /** Updates the running containers. After a failure, the next call tries again. */
  async sync(tasks: readonly Task[]): Promise<void> {
    await Promise.all(
      tasks.filter((task) => statusOf(task)?.state.running).map((task) => this.#syncTask(task)),
    );
  }

  async #syncTask(task: Task): Promise<void> {
    const { rules, clock, report } = this.#options;
    const { name, uid = '' } = task.metadata;
    const { restartCount } = statusOf(task)!;
    const key = keepsFiles(rules) ? uid : `${uid} ${restartCount}`;
    const progress = this.#progress.get(key) ?? { number: this.#number, failures: 0 };
    this.#progress.set(key, progress);
    if (progress.restart?.count === restartCount) {
      if (clock.monotonicMs() < progress.restart.deadlineMs) return;
      report(`${name} did not restart; check that its node runs this version of Gantry`, true);
      delete progress.restart;
    }
    if (progress.isCaughtUp && progress.number === this.#number) return;
    const number = this.#number;
    try {
      if (await this.#deliver(task, progress)) {
        await this.#restart(task, restartCount);
        const waitMs = task.spec.terminationGracePeriodSeconds * 1000 + restartMarginMs;
        progress.restart = { count: restartCount, deadlineMs: clock.monotonicMs() + waitMs };
      }
      Object.assign(progress, { number, isCaughtUp: true, failures: 0 });
      this.#lastDelivered.set(uid, number);
    } catch (error) {
      // A single failure usually means that the container has just stopped.
      if (++progress.failures === 2)
        report(`cannot update ${name}, and will keep trying: ${messageOf(error)}`, true);
    }
  }

  /** Copies files and runs commands. Returns whether the container must restart. */
  async #deliver(task: Task, { number, isCaughtUp, failures }: Progress): Promise<boolean> {
    const { exec, toolPrefix, liveMounts, report } = this.#options;
    const run: RunCommand = (command, input) => exec(task, [...toolPrefix, ...command], input);
    const copiedUpTo = isCaughtUp ? number : -1;
    const effects = new Set<WatchRule['effect']>();
    for (const [rule, changes] of this.#changes) {
      const pending = [...changes].filter(([, change]) => change.number > copiedUpTo);
      const copies = pending.flatMap(([path, { removedAt }]): FileCopy[] => {
        const target = containerPathOf(rule, path, liveMounts);
        return target === undefined ? [] : [{ path, target, removes: removedAt > copiedUpTo }];
      });
      if (pending.some(([, change]) => change.number > number)) effects.add(rule.effect);
      if (copies.length === 0) continue;
      const snapshot = await readSnapshot(copies);
      // A new image usually has the changes. After a failure, the files may be there without their effect.
      if (!isCaughtUp && failures === 0 && (await hasSnapshot(snapshot, run))) {
        const entries = snapshot.entries.filter(({ type }) => type === 'symlink');
        await writeSnapshot({ ...snapshot, removed: [], entries }, run);
        continue;
      }
      await writeSnapshot(snapshot, run);
      effects.add(rule.effect);
      report(
        `synced ${copies.length === 1 ? copies[0]!.target : counted(copies.length, 'file')} to ${task.metadata.name}`,
      );
    }
    for (const effect of effects) if (typeof effect === 'object') await this.#runHook(task, effect.command);
    return effects.has('restart');
  }

  /** A command that fails runs again only after the next change. */
  async #runHook(task: Task, command: string[]): Promise<void> {
    const { exec, report } = this.#options;
    const { exitCode, stdout, stderr } = await exec(task, command);
    for (const line of `${stdout}${stderr}`.split('\n')) if (line !== '') report(line);
    report(`the command in ${task.metadata.name} exited with code ${exitCode}`, exitCode !== 0);
  }

  async #restart({ metadata }: Task, restartCount: number): Promise<void> {
    const { client, report } = this.#options;
    const body = { metadata: { annotations: { [restartAnnotation]: `${restartCount}` } } };
    await client.patch(Task, metadata, { type: 'merge', body });
    report(`restarting ${metadata.name}`);
  }
}

function statusOf({ status }: Task) {
  return status.containerStatuses?.[0];
}
