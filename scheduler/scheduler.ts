/**
 * The scheduler. Informers feed the cluster state and the queue. While this process is the leader, a loop takes
 * batches of tasks from the queue, chooses their nodes (decider.ts), and submits each batch to the API server as a plan.
 *
 *   watch → cluster state, queue → decideBatch → plan → watch
 *
 * Invariants: every decision is applied to the cluster state before the next one is made; a bind that fails is undone
 * there, and its task is tried again; only the API server knows whether a task is bound.
 */
import { defaultScheduler, names, systemNamespace } from '../api/kinds/names.ts';
import { Lease, NodePool, PriorityClass, Task } from '../api/kinds/resources.ts';
import { hasReason } from '../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import type { Client } from '../client/client.ts';
import { EventRecorder } from '../client/event-recorder.ts';
import { Informer } from '../client/informer.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { aborted } from '../lib/linked-abort.ts';
import { type Logger, silentLogger } from '../lib/logger.ts';
import { Loop } from '../lib/loop.ts';
import { type Random, systemRandom } from '../lib/random.ts';
import type { Displacement, Placed } from './batch.ts';
import { observedKinds } from './cell-objects.ts';
import { type CellInformer, PoolKeeper } from './cluster-autoscaler/pool-keeper.ts';
import { byName, type NodeOrder, orderOf } from './core/cell/node-order.ts';
import type { Explanation } from './core/explain.ts';
import { Profile } from './core/profile.ts';
import { DecisionRing } from './decision-ring.ts';
import { PendingReporter } from './pending-reporter.ts';
import { PlanCommitter } from './plan-committer.ts';
import { recorded } from './recording.ts';
import { SchedulerCore } from './scheduler-core.ts';
import type { PluginFailure } from './user-plugins/isolated-plugin.ts';
import type { UserPlugins } from './user-plugins/load-plugins.ts';

const component = 'gantry-scheduler';

/** Of that Lease: the settings of the scheduler's profile, as JSON. */
export const profileAnnotation = 'gantry.dev/scheduler-profile';

/** Schedulers of different names run side by side, each with its own Lease. */
export function leaseNameOf(name: string): string {
  return name === defaultScheduler ? component : `${component}-${name}`;
}

/** Each goes through equal nodes in an order of its own. */
export function nodeOrderOf(name: string): NodeOrder {
  return name === defaultScheduler ? byName : orderOf(name);
}

export interface SchedulerOptions {
  client: Client;
  /** Tasks with this `spec.schedulerName` are ours. */
  name: string;
  profile?: Profile;
  /** Those of the profile that a user wrote. */
  userPlugins?: UserPlugins;
  /** False: what production reserves and does not use is lent to nobody. */
  lends?: boolean;
  /** Gets all that decisions depend on, line by line (recording.ts). */
  record?: (line: string) => void;
  clock?: Clock;
  random?: Random;
  logger?: Logger;
}

/** Tasks per batch. */
const maxBatch = 500;
/** How often unschedulable tasks are checked for having waited too long without another attempt. */
const flushMs = 30_000;

interface Startable {
  start(): unknown;
  stop(): Promise<void>;
  whenSynced(): Promise<void>;
}

/** A task that has waited so long for a node may have others moved for it. */
export const movesAfterMs = 60_000;

/** What exists only while this process is the leader. */
interface Term {
  events: EventRecorder;
  /** Separate, so that the reason why a task is pending never waits behind thousands of successful binds. */
  warnings: EventRecorder;
  reporter: PendingReporter;
  loop: Loop;
  committer: PlanCommitter;
  /** Of the default scheduler: pools have one master. */
  pools?: PoolKeeper;
}

export class Scheduler {
  readonly metrics = {
    decisions: 0,
    refused: 0,
    plans: 0,
    bound: 0,
    conflicts: 0,
    thrownAway: 0,
    evicted: 0,
  };
  /** The last placements. */
  readonly records = new DecisionRing();
  readonly #name: string;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #core: SchedulerCore;
  readonly #tasks: Informer<Task>;
  readonly #profile: Profile;
  readonly #informers: readonly (CellInformer & Startable)[];
  /** Apart from the others: an API server of an earlier release has none, and nobody waits for it. */
  readonly #pools: Informer<NodePool> | undefined;
  #term: Term | undefined;

  constructor(options: SchedulerOptions) {
    const {
      client,
      name,
      profile = new Profile(),
      lends = true,
      clock = systemClock,
      random = systemRandom,
    } = options;
    this.#name = name;
    this.#profile = profile;
    options.userPlugins?.onFailure((failure) => this.#onPluginFailure(failure));
    this.#clock = clock;
    this.#random = random;
    this.#logger = options.logger ?? silentLogger;
    const core = {
      clock,
      name,
      lends,
      profile,
      order: nodeOrderOf(name),
      movesAfterMs,
      onWork: () => this.#term?.loop.wake(),
    };
    this.#core = options.record ? recorded(core, options.record) : new SchedulerCore(core);
    const shared = { client, clock, random, logger: this.#logger };
    this.#tasks = new Informer({ ...shared, resource: Task });
    this.#tasks.onChange(({ type, object }) => this.#onTask(object, type === 'deleted'));
    const others = [PriorityClass, ...observedKinds.map(({ resource }) => resource)].map((resource) => {
      const informer = new Informer<KubeObject>({ ...shared, resource });
      informer.onChange(({ type, object }) =>
        type === 'deleted' ? this.#core.remove(object) : this.#core.set(object),
      );
      return informer;
    });
    this.#informers = [this.#tasks, ...others];
    if (name === defaultScheduler) this.#pools = new Informer({ ...shared, resource: NodePool });
  }

  #onTask(task: Task, isGone: boolean): void {
    if (isGone) this.#core.remove(task);
    else this.#core.set(task);
    if (!this.queue.placeOf(keyOf(task))) this.#term?.reporter.forget(keyOf(task));
  }

  /** The plugin is disabled from now on, so the tasks it refused are tried again. */
  #onPluginFailure({ plugin, message }: PluginFailure): void {
    this.#logger.error({ plugin, message }, 'plugin disabled');
    this.#core.pluginOff();
    const lease = { ...Lease, metadata: { namespace: systemNamespace, name: leaseNameOf(this.#name) } };
    this.#term?.warnings.record(lease, {
      type: 'Warning',
      reason: 'PluginSwitchedOff',
      message: `scheduler plugin ${plugin} is off until the scheduler starts again: ${message}`,
    });
  }

  get queue(): SchedulerCore['queue'] {
    return this.#core.queue;
  }

  /** Rolling hash of all decisions so far. */
  get decisionHash(): string {
    return this.#core.decisionHash;
  }

  /** Starts the informers. A standby does no more than this. */
  watch(): void {
    for (const informer of this.#informers) informer.start();
    this.#pools?.start();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#informers, this.#pools].map((informer) => informer?.stop()));
  }

  /** Schedules until `signal` aborts. Writes go through `client`, which refuses them when leadership is lost. */
  async lead(client: Client, signal: AbortSignal): Promise<void> {
    const ended = aborted(signal);
    await Promise.race([Promise.all(this.#informers.map((informer) => informer.whenSynced())), ended]);
    if (signal.aborted) return;
    const term = this.#openTerm(client);
    this.#term = term;
    term.events.start();
    term.warnings.start();
    term.reporter.start();
    term.loop.start();
    term.pools?.start();
    await ended;
    this.#term = undefined;
    await Promise.all([term.loop.stop(), term.pools?.stop()]);
    await term.committer.whenIdle();
    await term.reporter.stop();
    await Promise.all([term.events.stop(), term.warnings.stop()]);
  }

  #openTerm(client: Client): Term {
    const shared = { client, clock: this.#clock, random: this.#random, logger: this.#logger };
    const events = new EventRecorder({ ...shared, component: this.#name });
    const warnings = new EventRecorder({ ...shared, component: this.#name });
    const reporter = new PendingReporter({ ...shared, tasks: this.#tasks.cache, events: warnings });
    const { clock, random, logger } = shared;
    const term: Term = {
      events,
      warnings,
      reporter,
      committer: new PlanCommitter({
        client,
        clock,
        metrics: this.metrics,
        listener: {
          onBound: (placed) => this.#bound(term, placed),
          onBindFailed: (placed, error) => this.#bindFailed(term, placed, error),
          onEvicted: ({ queued, preemption }) => reporter.nominated(queued.task.key, preemption.node),
          onEvictionFailed: (displacement, error) => this.#evictionFailed(term, displacement, error),
        },
      }),
      loop: new Loop({
        name: 'scheduler',
        step: () => this.#scheduleBatch(term),
        intervalMs: flushMs,
        clock,
        random,
        logger,
      }),
    };
    if (this.#pools)
      term.pools = new PoolKeeper({
        ...shared,
        pools: this.#pools,
        informers: this.#informers,
        waiting: () => this.queue.waiting(),
        profile: this.#profile,
        events,
      });
    return term;
  }

  /** Returns the milliseconds until there may be another batch. */
  async #scheduleBatch(term: Term): Promise<number> {
    await term.committer.whenReady();
    this.#core.setTime(this.#clock.now());
    const { placed, refused, displacements, failed } = this.#core.decide(maxBatch);
    this.metrics.decisions += placed.length + refused.length;
    this.metrics.refused += refused.length;
    for (const one of placed) this.records.add(one, this.#clock.now());
    for (const { queued, explanation } of refused)
      term.reporter.report(queued.task.key, queued.task.uid, explanation);
    for (const { queued, error } of failed)
      this.#logger.error({ task: queued.task.key, err: error }, 'a plugin failed, retrying later');
    if (refused.length > 0) term.pools?.lookSoon();
    term.committer.commit(placed, displacements);
    return this.#core.idleMs(flushMs);
  }

  #bound({ events, reporter }: Term, placed: Placed): void {
    const { queued, node, lent } = placed;
    const { key, uid } = queued.task;
    this.#core.bound({ key, uid });
    reporter.forget(key);
    const task = this.#tasks.cache.get(key);
    if (task?.metadata.uid !== uid) return;
    const how = lent ? ', on what others reserve there and do not use' : '';
    events.record(task, {
      type: 'Normal',
      reason: 'Scheduled',
      message: `assigned ${key} to ${node}${how}${whyThere(placed)}`,
      related: { kind: names.Node.kind, name: node },
    });
  }

  #bindFailed({ loop, reporter }: Term, { queued, node }: Placed, error: Error): void {
    const { key, uid } = queued.task;
    this.#logger.info({ task: key, node, err: error }, 'bind failed');
    this.#core.bindFailed({ key, uid }, hasReason(error, 'NotFound') && !this.#tasks.cache.get(key));
    this.#setAgain([key]);
    // Trying again will not help: somebody has to do something.
    if (hasReason(error, 'BadRequest', 'Invalid', 'Forbidden', 'RequestEntityTooLarge'))
      reporter.report(key, uid, bindFailure(node, error, this.#core.state.snapshot.nodeCount));
    loop.wake();
  }

  /** What was believed of these tasks is void, and there may have been news that did not count meanwhile. */
  #setAgain(keys: readonly string[]): void {
    for (const key of keys) {
      const task = this.#tasks.cache.get(key);
      if (task) this.#core.set(task);
    }
  }

  /** The victims keep running, so the task needs another node. */
  #evictionFailed({ loop }: Term, { queued, preemption }: Displacement, error: Error): void {
    const { key, uid } = queued.task;
    this.#logger.warn({ task: key, node: preemption.node, err: error }, 'eviction failed');
    this.#core.evictionFailed(
      { key, uid },
      preemption.victims.map(({ uid }) => uid),
    );
    this.#setAgain(preemption.victims.map(({ key }) => key));
    loop.wake();
  }
}

/** What spoke for the node, the most first. */
function whyThere({ gang, scores = [] }: Placed): string {
  if (gang !== undefined) return `, with all of ${gang}`;
  const told = scores.filter(({ score }) => score > 0).sort((left, right) => right.score - left.score);
  const words = told.map(({ plugin, score }) => `${plugin} ${Math.round(score)}`);
  return words.length === 0 ? '' : `: ${words.join(', ')}`;
}

function bindFailure(node: string, error: Error, total: number): Explanation {
  return { reason: 'BindFailed', message: `it was to go to ${node}: ${error.message}`, total, rejected: [] };
}
