/**
 * The leading Mesos master: makes offers, handles scheduler calls and sends task status updates. A new
 * instance is created for each leadership term. It keeps only the scheduler connections in memory; all other
 * state is in the API server.
 */
import { randomUUID } from 'node:crypto';
import type { Framework, Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { MasterInfo, SchedulerCall } from '../../client/mesos/messages.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { Random } from '../../lib/random.ts';
import type { RoleAccess } from '../http/acls.ts';
import { Launcher } from '../launching/launcher.ts';
import { Reservations } from '../reservations/reservations.ts';
import { originOf } from '../tasks/origin.ts';
import { type CallContext, handlers, orderedCallTypes, reportRejectedLaunch } from './calls.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { failureIn } from './executor-calls.ts';
import { ExecutorMessages } from './executor-messages.ts';
import { Frameworks } from './frameworks.ts';
import { InverseOffers } from './inverse-offers.ts';
import { OfferObjects } from './offer-objects.ts';
import { Offers } from './offers.ts';
import { OperationUpdates } from './operation-updates.ts';
import { type EventStream, Session } from './session.ts';
import { TerminatedTaskCleanup } from './terminated-task-cleanup.ts';
import { Updates } from './updates.ts';

export interface MasterOptions {
  cluster: ClusterCache;
  /** A fenced client, whose writes succeed only while this master is the leader. */
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** The namespace in which the Mesos master creates Framework objects. */
  namespace: string;
  region?: string;
  mayUseRole?: RoleAccess;
  /** The address that the Mesos master advertises to framework schedulers. */
  info: Omit<MasterInfo, 'id'>;
}

const heartbeatSeconds = 15;
/**
 * The Mesos master sends a framework a heartbeat if it has sent no other event for this long. Some Mesos
 * clients consider the master dead after ten seconds without an event.
 */
const longestSilenceMs = 5_000;
/**
 * The minimum time that the Mesos master waits after a change before it makes new offers, so that one pass
 * over the nodes covers several changes. If passes are slow, the master waits longer, so that they take at
 * most 10% of its time (`roundsPart`).
 */
const gatherMs = 50;
const roundsPart = 0.1;

export class Master {
  readonly id = randomUUID();
  readonly #options: MasterOptions;
  readonly #context: CallContext;
  readonly #ended: TerminatedTaskCleanup;
  readonly #sessions = new Map<string, Session>();
  readonly #loops: readonly Loop[];
  readonly #messages: ExecutorMessages;
  readonly #offering: Loop;
  readonly #frameworkStatusLoop: Loop;
  readonly #unsubscribers: (() => void)[] = [];
  readonly #whenStopped = new Set<() => void>();
  readonly #startedMs: number;
  #deliveredVersion = '';
  /** The duration of the last offer cycle, in which the master offers free resources to frameworks. */
  #roundMs = 0;
  /**
   * The timer that debounces offer cycles, in which the master offers free resources to frameworks. While the
   * timer is pending, further changes in the cluster do not schedule another cycle.
   */
  #gathering: Timer | undefined;

  constructor(options: MasterOptions) {
    const { cluster, client, clock, random, logger, region } = options;
    this.#options = options;
    this.#startedMs = clock.now();
    const sessionOf = (framework: string): Session | undefined => this.#sessions.get(framework);
    const shared = { cluster, client, clock, random, logger, sessionOf };
    const offers = new Offers({ ...shared, masterId: this.id, ...(region === undefined ? {} : { region }) });
    const objects = new OfferObjects({ ...shared, openOffers: () => offers.open });
    this.#ended = new TerminatedTaskCleanup(shared);
    const isListening = (framework: string): boolean => this.#sessions.has(framework);
    this.#context = {
      cluster,
      client,
      clock,
      offers,
      inverseOffers: new InverseOffers({ ...shared, masterId: this.id }),
      updates: new Updates(shared),
      operations: new OperationUpdates(shared),
      frameworks: new Frameworks({ ...options, isListening }),
      reservations: new Reservations(options),
      logger,
      launcher: new Launcher({
        ...shared,
        onRefused: (launch, error) => {
          const session = sessionOf(launch.framework);
          if (session) reportRejectedLaunch(shared, session, launch, error);
        },
        onBound: (object) => offers.taskChanged({ type: 'added', object }),
      }),
    };
    const loop = (name: string, step: () => Promise<void>): Loop =>
      new Loop({ name, step, intervalMs: 1000, clock, random, logger });
    this.#offering = loop('resource offers', async () => this.#offer());
    this.#frameworkStatusLoop = loop('framework status', () => this.#context.frameworks.keep());
    const settling = loop('unconfirmed launches', () => this.#context.launcher.settle());
    const showing = loop('pending Offer objects', () => objects.keep());
    this.#messages = new ExecutorMessages(shared);
    const messageLoop = loop('executor messages', async () => this.#messages.keep());
    const clearing = loop('terminated task cleanup', () => this.#ended.clear());
    this.#loops = [this.#offering, this.#frameworkStatusLoop, settling, showing, messageLoop, clearing];
  }

  /** The state and components that the operator API reads and modifies. */
  get facts() {
    const { cluster, client, clock, info } = this.#options;
    return {
      cluster,
      client,
      clock,
      info,
      offers: this.#context.offers,
      inverseOffers: this.#context.inverseOffers,
      reservations: this.#context.reservations,
      startedMs: this.#startedMs,
      uptimeSeconds: (clock.now() - this.#startedMs) / 1000,
      /** Registers a callback for when the master stops. Returns a function that unregisters it. */
      onStop: (act: () => void): (() => void) => {
        this.#whenStopped.add(act);
        return () => void this.#whenStopped.delete(act);
      },
    };
  }

  /**
   * The resourceVersion up to which the master has turned all Task changes into status updates and delivered
   * them to frameworks. For every task that was deleted at or before this version, the framework's scheduler
   * has acknowledged the terminal status update.
   */
  get deliveredVersion(): string {
    const { cluster } = this.#options;
    if (!this.#context.updates.hasUnacknowledgedDeletions)
      this.#deliveredVersion = cluster.tasks.resourceVersion ?? '';
    return this.#deliveredVersion;
  }

  /**
   * Starts the master. The informer caches must already have synced.
   *
   * `deliveredVersion` is the Task resourceVersion up to which the previous leading master delivered status
   * updates. `missed` lists the tasks that were deleted after that version.
   */
  start({
    missed,
    deliveredVersion = '',
  }: {
    missed: readonly Task[];
    deliveredVersion: string | undefined;
  }): void {
    this.#deliveredVersion = deliveredVersion;
    const { cluster } = this.#options;
    const { offers, updates, launcher } = this.#context;
    launcher.adopt();
    this.#unsubscribers.push(
      cluster.tasks.onChange((change) => {
        offers.taskChanged(change);
        updates.taskChanged(change);
        this.#ended.taskChanged(change);
        const failure = failureIn(change);
        if (failure) this.#sessions.get(originOf(change.object)?.framework ?? '')?.send(failure);
        this.#scheduleOffers();
      }),
      cluster.nodes.onChange((change) => {
        offers.nodeChanged(change);
        this.#scheduleOffers();
      }),
      cluster.reservations.onChange(({ object }) => {
        offers.reservationChanged(object);
        this.#scheduleOffers();
      }),
      cluster.queues.onChange(() => {
        offers.queuesChanged();
        this.#scheduleOffers();
      }),
      cluster.frameworks.onChange(({ type, object }) => {
        if (type === 'deleted' || object.metadata.deletionTimestamp !== undefined) this.#removed(object);
      }),
    );
    for (const object of missed) updates.taskChanged({ type: 'deleted', object });
    for (const loop of this.#loops) loop.start();
  }

  /** Stops the master and closes all event streams, so that schedulers reconnect to the next leader. */
  async stop(): Promise<void> {
    for (const leave of this.#unsubscribers.splice(0)) leave();
    for (const act of [...this.#whenStopped]) act();
    const sessions = [...this.#sessions.values()];
    this.#sessions.clear();
    for (const { stream } of sessions) stream.end();
    await Promise.all([...this.#loops.map((loop) => loop.stop()), ...sessions.map((one) => one.whenIdle())]);
    this.#messages.stop();
    this.#gathering?.cancel();
  }

  /**
   * Returns the Framework object with this ID. Also returns the framework's session, if the framework's
   * scheduler is connected.
   */
  speakerOf(id: string): { framework?: Framework | undefined; session?: Session | undefined } {
    const session = this.#sessions.get(id);
    return { session, framework: session?.framework ?? this.#options.cluster.framework(id) };
  }

  /** Handles SUBSCRIBE. The result, including any error, is sent on the event stream. */
  subscribe(
    call: NonNullable<SchedulerCall['subscribe']>,
    { stream, principal }: { stream: EventStream; principal: string | undefined },
  ): void {
    this.#subscribe(call, { stream, principal }).catch((error: unknown) => {
      stream.send({ type: 'ERROR', error: { message: messageOf(error) } });
      stream.end();
    });
  }

  /**
   * Handles the UPDATE_FRAMEWORK call. On failure, throws an ApiError whose message is meant for the
   * framework's scheduler.
   */
  async update(
    session: Session,
    { framework_info, suppressed_roles = [] }: NonNullable<SchedulerCall['update_framework']>,
  ): Promise<void> {
    const { principal } = session.framework.spec;
    session.framework = await this.#context.frameworks.register(framework_info, principal);
    this.#context.offers.join(session, suppressed_roles);
    this.#scheduleOffers();
  }

  take(session: Session, call: SchedulerCall): void {
    const { type = '' } = call;
    const work = async (): Promise<void> => {
      await handlers[type]?.(this.#context, session, call);
      this.#scheduleOffers();
    };
    session.do(type, work, { isAboutTasks: orderedCallTypes.has(type) });
  }

  async #subscribe(
    { framework_info, suppressed_roles }: NonNullable<SchedulerCall['subscribe']>,
    { stream, principal }: { stream: EventStream; principal: string | undefined },
  ): Promise<void> {
    const { clock, info, logger } = this.#options;
    const { frameworks, offers, updates } = this.#context;
    const framework = await frameworks.register(framework_info, principal);
    const session = new Session(framework, stream, clock, logger);
    const before = this.#sessions.get(session.id);
    this.#sessions.set(session.id, session);
    before?.send({ type: 'ERROR', error: { message: 'Framework failed over' } });
    before?.stream.end();
    const master_info = { ...info, id: this.id };
    session.send({
      type: 'SUBSCRIBED',
      subscribed: {
        framework_id: { value: session.id },
        heartbeat_interval_seconds: heartbeatSeconds,
        master_info,
      },
    });
    offers.leave(session.id);
    offers.join(session, suppressed_roles ?? []);
    updates.join(session);
    this.#context.operations.join(session.id);
    stream.onClose(() => this.#left(session));
    this.#frameworkStatusLoop.wake();
    this.#scheduleOffers();
  }

  #left(session: Session): void {
    if (this.#sessions.get(session.id) !== session) return;
    this.#sessions.delete(session.id);
    this.#context.offers.leave(session.id);
    this.#context.inverseOffers.leave(session.id);
    this.#frameworkStatusLoop.wake();
  }

  #removed({ metadata: { uid = '' } }: Framework): void {
    const session = this.#sessions.get(uid);
    session?.send({ type: 'ERROR', error: { message: 'Framework has been removed' } });
    session?.stream.end();
    this.#context.updates.forget(uid);
    this.#context.operations.forget(uid);
  }

  #scheduleOffers(): void {
    const pauseMs = Math.max(gatherMs, this.#roundMs / roundsPart);
    this.#gathering ??= this.#options.clock.after(pauseMs, () => {
      this.#gathering = undefined;
      this.#offering.wake();
    });
  }

  #offer(): void {
    const beganMs = this.#options.clock.monotonicMs();
    this.#context.offers.makeOffers();
    this.#context.inverseOffers.makeOffers();
    this.#context.updates.repeat();
    this.#context.operations.repeat();
    const nowMs = this.#options.clock.monotonicMs();
    this.#roundMs = nowMs - beganMs;
    const silentSinceMs = nowMs - longestSilenceMs;
    for (const session of this.#sessions.values())
      if (session.lastEventMs <= silentSinceMs) session.send({ type: 'HEARTBEAT' });
  }
}
