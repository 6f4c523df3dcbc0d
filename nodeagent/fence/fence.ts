/**
 * Self-fencing: if a node cannot renew its lease, it kills its tasks that have runPolicy AtMostOnce. Such a
 * task must never run at the same time as its replacement. Each lease renewal extends a deadline. A separate
 * watchdog process (guard.ts) kills the tasks if that deadline passes. They are then marked as fenced, which
 * means that they never restart.
 *
 * Before the agent first starts such a task, it writes a `Claimed` entry to the task's `status.conditions`. A
 * successful write proves that the control plane has not already given up on the task.
 *
 * Invariants:
 * - A task is registered with the watchdog before any of its containers is created.
 * - A late lease renewal cannot bring a task back. The agent first marks every claimed task as fenced on
 *   disk, and only then extends the deadline.
 */
import { readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import { microTimestamp, timestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { bootId } from '../node/machine.ts';
import { type Deadline, deadlineSeconds, formatDeadline, hasPassed, parseDeadline } from './deadline.ts';
import { ensureGuard } from './guard.ts';

export interface FenceOptions {
  directory: string;
  client: Pick<Client, 'get' | 'updateStatus'>;
  clock: Clock;
}

export function fenceDirectory(runDirectory: string): string {
  return join(runDirectory, 'fence');
}

export function isAtMostOnce({ spec }: Pick<Task, 'spec'>): boolean {
  return spec.runPolicy === 'AtMostOnce';
}

export class Fence {
  readonly #options: FenceOptions;
  readonly #bootId = bootId();
  #deadline: Deadline;
  /**
   * The number of lease renewals that came too late to keep this node's AtMostOnce tasks running. The code
   * that starts such a task compares this count before and after its API requests. If the count has changed,
   * the lease lapsed in between, and the task must not start.
   */
  #lateRenewals = 0;
  /**
   * Serializes attempts to start the guard process, which kills AtMostOnce tasks when the node's lease
   * expires.
   */
  #guard: Promise<void> = Promise.resolve();

  private constructor(options: FenceOptions, deadline: Deadline) {
    this.#options = options;
    this.#deadline = deadline;
  }

  /**
   * Creates the Fence, which kills this node's AtMostOnce tasks if the node fails to renew its lease by a
   * deadline. The initial deadline is the one that the previous agent process saved.
   */
  static async open(options: FenceOptions): Promise<Fence> {
    await mkdir(join(options.directory, 'tasks'), { recursive: true });
    const text = await readFile(join(options.directory, 'deadline'), 'utf8').catch(() => '');
    const fence = new Fence(options, parseDeadline(text));
    if ((await fence.#listed()).length > 0) await fence.#ensureGuard();
    return fence;
  }

  /** Returns the seconds since boot, including time spent suspended. */
  now(): number {
    return Number.parseFloat(readFileSync('/proc/uptime', 'utf8'));
  }

  hasPassed(): boolean {
    return hasPassed(this.#deadline, { seconds: this.now(), bootId: this.#bootId });
  }

  /** The human-readable reason why AtMostOnce tasks were killed when the node's lease expired. */
  get message(): string {
    const since = this.#deadline.heardAt || 'this node started';
    return `the node has had no contact with the control plane since ${since}, so it stopped this task (runPolicy AtMostOnce)`;
  }

  /**
   * Extends the time for which AtMostOnce tasks may keep running. Called after a successful lease renewal;
   * `sentAtSeconds` is when that renewal was sent. If the previous deadline has already passed, first calls
   * `fenceAll` to stop the AtMostOnce tasks permanently.
   */
  async renew(
    sentAtSeconds: number,
    leaseDurationSeconds: number,
    fenceAll: () => Promise<void>,
  ): Promise<void> {
    if (this.hasPassed()) {
      this.#lateRenewals++;
      await fenceAll();
    }
    const { clock } = this.#options;
    const deadline = {
      atSeconds: deadlineSeconds(sentAtSeconds, leaseDurationSeconds),
      bootId: this.#bootId,
      heardAt: timestamp(clock.now()),
    };
    await this.#write('deadline', formatDeadline(deadline));
    this.#deadline = deadline;
    if ((await this.#listed()).length > 0) await this.#ensureGuard();
  }

  /**
   * Claims a task for this node before the task first starts, by writing a Claimed condition to its status.
   * The claim fails if the task was deleted or declared lost. The write also changes the task's
   * resourceVersion, so a controller that concurrently tries to declare the task lost gets a conflict.
   *
   * Returns false if the task must not start now. Throws if an API request fails.
   */
  async claim({ metadata }: Task): Promise<boolean> {
    const { client, clock } = this.#options;
    const lapses = this.#lateRenewals;
    const task = await client.get(Task, { namespace: metadata.namespace ?? '', name: metadata.name });
    const isWanted = task.metadata.uid === metadata.uid && !task.metadata.deletionTimestamp;
    if (!isWanted || task.status.phase === 'Unknown' || isTerminal(task.status.phase)) return false;
    const claimed = {
      type: 'Claimed',
      status: 'True' as const,
      reason: 'LeaseHeld',
      // The timestamp ensures that this write is never a no-op, so it always changes the task's
      // resourceVersion. A controller may be about to give up on the task and replace it, because the node
      // seemed unreachable. Its write must fail with a conflict, or two copies of the task could run.
      message: `claimed at ${microTimestamp(clock.now())}`,
    };
    const conditions = withCondition(task.status.conditions, claimed, clock.now());
    await client.updateStatus(Task, { ...task, status: { ...task.status, conditions } });
    return lapses === this.#lateRenewals && !this.hasPassed();
  }

  /**
   * Registers a task with the guard process, which kills the task if the node's lease expires. `group` is the
   * task's cgroup directory.
   */
  async list(uid: string, group: string): Promise<void> {
    await this.#write(join('tasks', uid), `${group}\n`);
    await this.#ensureGuard();
  }

  /** Removes a cleaned-up task from the list of tasks that are killed when the node's lease expires. */
  async unlist(uid: string): Promise<void> {
    await rm(join(this.#options.directory, 'tasks', uid), { force: true });
  }

  /**
   * The guard process (guard.ts) has a list of tasks to kill when the node's lease expires. This method
   * removes all tasks from that list except those in `uids`. A previous agent process may have left stale
   * entries there.
   */
  async keepOnly(uids: Pick<ReadonlySet<string>, 'has'>): Promise<void> {
    for (const uid of await this.#listed()) if (!uids.has(uid)) await this.unlist(uid);
  }

  #listed(): Promise<string[]> {
    return readdir(join(this.#options.directory, 'tasks'));
  }

  #ensureGuard(): Promise<void> {
    const { directory } = this.#options;
    this.#guard = this.#guard.catch(() => undefined).then(() => ensureGuard(directory));
    return this.#guard;
  }

  /**
   * Atomically writes the deadline file or a file in `tasks/`. A watchdog process (guard.ts) reads these
   * files every second, to learn when to kill AtMostOnce tasks and which ones. The temporary file is created
   * outside `tasks/`, so that the watchdog never reads a partly written entry.
   */
  async #write(file: string, text: string): Promise<void> {
    const { directory } = this.#options;
    const draft = join(directory, `${basename(file)}.part`);
    await writeFile(draft, text);
    await rename(draft, join(directory, file));
  }
}
