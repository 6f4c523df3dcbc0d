/**
 * `gantry drain`: no new tasks come to the node, and those on it are evicted, the lowest band first; the next band's
 * turn comes when the last one is gone. Evictions respect disruption budgets, and are asked for again until
 * granted. A service that may surge has its stand-in elsewhere before its task ends. A `--deadline` is shared out among the bands, and whoever is left when his band's share ends is deleted
 * whatever his budget says. Tasks of jobs of type PerNode stay: they serve the node itself, and would come back to it.
 */

import { Job, Node, Task } from '../../api/kinds/resources.ts';
import { firstToGo } from '../../api/kinds/scheduling/priority-bands.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { DeleteParameters } from '../../client/client.ts';
import { evictTask } from '../../client/evict-task.ts';
import { sleep } from '../../lib/clock.ts';
import { parseDuration, parseTimeout } from '../../lib/terminal/age.ts';
import { standInTrouble } from '../../operations/nodes/stand-ins.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { printWarnings } from '../output/report.ts';
import type { Session } from '../session.ts';
import { cordon, nodeNames } from './cordon.ts';

export interface DrainOptions {
  deadline?: string;
  timeout?: string;
  force?: boolean;
}

const pauseMs = 500;
const askAgainMs = 10_000;
const namedAtMost = 10;
/** What was told to end at the deadline may take so long to be gone. */
const lateMs = 10_000;

export const drain: CommandFunction<DrainOptions> = async (context, args, options) => {
  const { deadline, timeout } = options;
  const deadlineMs =
    deadline === undefined ? Number.POSITIVE_INFINITY : parseDuration(deadline, '--deadline');
  const times = { deadlineMs, timeoutMs: Math.min(parseTimeout(timeout), deadlineMs + lateMs) };
  const session = await context.session();
  return eachReported(context, nodeNames(args), async (name) => {
    await session.client.get(Node, { name });
    const tasks = await tasksOn(session, name);
    if (!options.force) refuseBareTasks(tasks);
    await cordon(context, [name], {});
    const staying = await perNodeJobs(session);
    await tellTroubles(context, session, name);
    await new Drain(context, session, { name, staying, ...times }).run();
    const left = tasks
      .filter((task) => staying.has(jobOf(task)) && task.metadata.deletionTimestamp === undefined)
      .map(nameOf);
    context.io.out(
      `node/${name} drained${left.length > 0 ? `, but for what every node has: ${left.join(', ')}` : ''}\n`,
    );
  });
};

/** Before it begins: who fits nowhere else, and which services will be away for a while. */
async function tellTroubles(context: CommandContext, { client }: Session, node: string): Promise<void> {
  const { drainTroubles } = await import('../../operations/plan/loss-plan.ts');
  const { homeless: tasks, gaps } = await drainTroubles(client, node, printWarnings(context.io));
  for (const { task, why } of tasks.slice(0, namedAtMost))
    context.io.err(`${task} fits on no other node: ${why}\n`);
  if (tasks.length > namedAtMost)
    context.io.err(`${tasks.length - namedAtMost} more tasks fit on no other node\n`);
  for (const gap of gaps.slice(0, namedAtMost)) context.io.err(`${gap}\n`);
  if (gaps.length > namedAtMost) context.io.err(`so do ${gaps.length - namedAtMost} more jobs\n`);
}

function refuseBareTasks(tasks: readonly Task[]): void {
  const bare = tasks.filter(
    ({ metadata }) => !metadata.ownerReferences?.some(({ controller }) => controller),
  );
  if (bare.length === 0) return;
  throw new ApiError(
    'Conflict',
    `nothing would make these tasks anew: ${bare.map(nameOf).join(', ')}; --force ends them too`,
  );
}

async function tasksOn({ client }: Session, node: string): Promise<Task[]> {
  const { items } = await client.list(Task, { fieldSelector: `spec.nodeName=${node}` });
  return items.filter(({ status }) => !isTerminal(status.phase));
}

async function perNodeJobs({ client }: Session): Promise<Set<string>> {
  const { items } = await client.list(Job, { fieldSelector: 'spec.type=PerNode' });
  return new Set(items.map(keyOf));
}

const jobOf = ({ metadata, spec }: Task): string => `${metadata.namespace}/${spec.job}`;
const nameOf = ({ metadata }: Task): string => `${metadata.namespace}/${metadata.name}`;
const uidOf = ({ metadata }: Task): string => metadata.uid ?? '';

interface DrainedNode {
  name: string;
  /** Keys of jobs whose tasks are left alone. */
  staying: ReadonlySet<string>;
  /** From the start; Infinity: none. */
  deadlineMs: number;
  timeoutMs: number;
}

class Drain {
  readonly #context: CommandContext;
  readonly #session: Session;
  readonly #node: DrainedNode;
  readonly #startMs: number;
  /** Uids of tasks that were told to end. */
  readonly #told = new Set<string>();
  /** By uid of tasks that leave when their stand-ins are ready: when they were last asked to. */
  readonly #leaving = new Map<string, number>();
  /** Uids of tasks nobody waits for any more: their band had its time. */
  readonly #late = new Set<string>();
  #refusals = new Map<string, string>();
  #band = { name: '', startMs: 0, endMs: 0 };

  constructor(context: CommandContext, session: Session, node: DrainedNode) {
    this.#context = context;
    this.#session = session;
    this.#node = node;
    this.#startMs = context.clock.monotonicMs();
  }

  /** Throws ApiError Timeout, naming who is left and why. */
  async run(): Promise<void> {
    const { clock, signal } = this.#context;
    for (;;) {
      const all = await tasksOn(this.#session, this.#node.name);
      const tasks = all.filter((task) => !this.#node.staying.has(jobOf(task)));
      if (tasks.length === 0) return;
      if (signal.aborted || this.#passedMs() >= this.#node.timeoutMs) throw this.#timeout(tasks);
      await this.#turn(tasks.filter((task) => !this.#late.has(uidOf(task))));
      await sleep(clock, pauseMs, signal);
    }
  }

  async #turn(waiting: readonly Task[]): Promise<void> {
    const next = firstToGo(waiting, ({ spec }) => spec.priority ?? 0);
    if (!next) return;
    const nowMs = this.#passedMs();
    if (next.band !== this.#band.name) {
      const leftMs = Math.max(0, this.#node.deadlineMs - nowMs);
      this.#band = { name: next.band, startMs: nowMs, endMs: nowMs + leftMs * next.share };
    }
    for (const task of next.tasks) {
      if (!this.#told.has(uidOf(task)) && this.#isTurnOf(task)) await this.#tell(task);
      if (nowMs >= this.#band.endMs) this.#late.add(uidOf(task));
    }
  }

  /** One that leaves is asked again from time to time: its move may have been given up. */
  #isTurnOf(task: Task): boolean {
    const askedMs = this.#leaving.get(uidOf(task));
    if (askedMs !== undefined && task.metadata.deletionTimestamp !== undefined) return false;
    return askedMs === undefined || this.#passedMs() - askedMs >= askAgainMs || this.#isUrgent(task);
  }

  /** A task is told early enough to have its own grace, or half of what its band has. */
  #isUrgent({ spec }: Task): boolean {
    const { startMs, endMs } = this.#band;
    const ownMs = spec.terminationGracePeriodSeconds * 1000;
    return endMs - this.#passedMs() <= Math.min(ownMs, (endMs - startMs) / 2);
  }

  /** Asks for the eviction, or, when there is no time left to ask, deletes. */
  async #tell(task: Task): Promise<void> {
    const { io } = this.#context;
    const leftMs = this.#band.endMs - this.#passedMs();
    const ownMs = task.spec.terminationGracePeriodSeconds * 1000;
    const isUrgent = this.#isUrgent(task);
    const graceSeconds = Math.max(1, Math.floor(Math.min(ownMs, leftMs) / 1000));
    const options = { gracePeriodSeconds: graceSeconds, preconditions: { uid: uidOf(task) } };
    try {
      if (isUrgent) await this.#session.client.delete(Task, task.metadata, options);
      else if ((await this.#evict(task, options)) === 'leaving') return await this.#follow(task);
      this.#told.add(uidOf(task));
      io.out(`${nameOf(task)} ${isUrgent ? 'deleted, for want of time' : 'evicted'} (${this.#band.name})\n`);
    } catch (error) {
      // Gone, or another of its name: then it is not on the node any more.
      if (hasReason(error, 'NotFound', 'Conflict')) return;
      if (!hasReason(error, 'TooManyRequests')) throw error;
      this.#refused(task, error.message);
    }
  }

  #evict(task: Task, options: DeleteParameters): Promise<'ending' | 'leaving'> {
    const reason = `node ${this.#node.name} is drained`;
    return evictTask(this.#session.client, task, { ...options, reason });
  }

  /** Says once that the task leaves, and once what is wrong with its stand-in. */
  async #follow(task: Task): Promise<void> {
    const uid = uidOf(task);
    const isNew = !this.#leaving.has(uid);
    this.#leaving.set(uid, this.#passedMs());
    if (isNew) {
      this.#context.io.out(`${nameOf(task)} leaves when its stand-in is ready (${this.#band.name})\n`);
      return;
    }
    const trouble = await standInTrouble(this.#session.client, task);
    if (trouble !== undefined) this.#refused(task, trouble);
  }

  #refused(task: Task, why: string): void {
    const isNew = !this.#refusals.has(uidOf(task));
    this.#refusals.set(uidOf(task), why);
    if (isNew) this.#context.io.err(`${nameOf(task)} waits: ${why}\n`);
  }

  #passedMs(): number {
    return this.#context.clock.monotonicMs() - this.#startMs;
  }

  #timeout(tasks: readonly Task[]): ApiError {
    const left = tasks.map((task) => {
      const refusal = this.#refusals.get(uidOf(task));
      return refusal && !this.#told.has(uidOf(task)) ? `${nameOf(task)} (${refusal})` : nameOf(task);
    });
    const { signal } = this.#context;
    const what = signal.aborted ? 'interrupted' : 'the time is over';
    return new ApiError(
      'Timeout',
      `${what}; node ${this.#node.name} takes no new tasks, and still has ${left.join(', ')}`,
    );
  }
}
