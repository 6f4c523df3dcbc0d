/**
 * What Mesos calls the leading master: makes the offers, takes the calls of schedulers, and tells them what becomes of their
 * tasks. One for each term of leadership. All it remembers is who listens; the rest is in the store.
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
import { aboutTasks, type CallContext, handlers, tellRefused } from './calls.ts';
import type { Cell } from './cell.ts';
import { EndedTasks } from './ended-tasks.ts';
import { failureIn } from './executor-calls.ts';
import { ExecutorMessages } from './executor-messages.ts';
import { Frameworks } from './frameworks.ts';
import { InverseOffers } from './inverse-offers.ts';
import { OfferObjects } from './offer-objects.ts';
import { Offers } from './offers.ts';
import { OperationUpdates } from './operation-updates.ts';
import { type EventStream, Session } from './session.ts';
import { Updates } from './updates.ts';

export interface MasterOptions {
  cell: Cell;
  /** Writes only while this master leads. */
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** Where new frameworks are. */
  namespace: string;
  region?: string;
  mayUseRole?: RoleAccess;
  /** How schedulers reach it. */
  info: Omit<MasterInfo, 'id'>;
}

const heartbeatSeconds = 15;
/** There are clients that take a master for dead when they hear nothing for ten seconds. */
const longestSilenceMs = 5_000;
/** Changes that come close together are answered with one round of offers, which take a tenth of the time at most. */
const gatherMs = 50;
const roundsPart = 0.1;

export class Master {
  readonly id = randomUUID();
  readonly #options: MasterOptions;
  readonly #context: CallContext;
  readonly #ended: EndedTasks;
  readonly #sessions = new Map<string, Session>();
  readonly #loops: readonly Loop[];
  readonly #messages: ExecutorMessages;
  readonly #offering: Loop;
  readonly #upkeep: Loop;
  readonly #waysOut: (() => void)[] = [];
  readonly #whenStopped = new Set<() => void>();
  readonly #startedMs: number;
  #toldUntil = '';
  /** What the last round of offers took. */
  #roundMs = 0;
  /** Until it is over, no other round of offers is asked for. */
  #gathering: Timer | undefined;

  constructor(options: MasterOptions) {
    const { cell, client, clock, random, logger, region } = options;
    this.#options = options;
    this.#startedMs = clock.now();
    const sessionOf = (framework: string): Session | undefined => this.#sessions.get(framework);
    const shared = { cell, client, clock, random, logger, sessionOf };
    const offers = new Offers({ ...shared, masterId: this.id, ...(region === undefined ? {} : { region }) });
    const objects = new OfferObjects({ ...shared, openOffers: () => offers.open });
    this.#ended = new EndedTasks(shared);
    const isListening = (framework: string): boolean => this.#sessions.has(framework);
    this.#context = {
      cell,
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
          if (session) tellRefused(shared, session, launch, error);
        },
        onBound: (object) => offers.taskChanged({ type: 'added', object }),
      }),
    };
    const loop = (name: string, step: () => Promise<void>): Loop =>
      new Loop({ name, step, intervalMs: 1000, clock, random, logger });
    this.#offering = loop('offers to frameworks', async () => this.#offer());
    this.#upkeep = loop('frameworks that listen', () => this.#context.frameworks.keep());
    const settling = loop('launches without an answer', () => this.#context.launcher.settle());
    const showing = loop('offers that wait', () => objects.keep());
    this.#messages = new ExecutorMessages(shared);
    const hearing = loop('messages of executors', async () => this.#messages.keep());
    const clearing = loop('tasks that are over', () => this.#ended.clear());
    this.#loops = [this.#offering, this.#upkeep, settling, showing, hearing, clearing];
  }

  /** What operators ask about, and act on. */
  get facts() {
    const { cell, client, clock, info } = this.#options;
    return {
      cell,
      client,
      clock,
      info,
      offers: this.#context.offers,
      inverseOffers: this.#context.inverseOffers,
      reservations: this.#context.reservations,
      startedMs: this.#startedMs,
      uptimeSeconds: (clock.now() - this.#startedMs) / 1000,
      /** Gives the way to take it back. */
      onStop: (act: () => void): (() => void) => {
        this.#whenStopped.add(act);
        return () => void this.#whenStopped.delete(act);
      },
    };
  }

  /** The version of tasks up to which all that has ended was told and acknowledged, as far as its object is gone. */
  get toldUntil(): string {
    const { cell } = this.#options;
    if (!this.#context.updates.hasUntoldEnds) this.#toldUntil = cell.tasks.resourceVersion ?? '';
    return this.#toldUntil;
  }

  /** The cell must have synced. `missed`: tasks that were removed since `toldUntil`, while nobody led. */
  start({ missed, toldUntil = '' }: { missed: readonly Task[]; toldUntil: string | undefined }): void {
    this.#toldUntil = toldUntil;
    const { cell } = this.#options;
    const { offers, updates, launcher } = this.#context;
    launcher.adopt();
    this.#waysOut.push(
      cell.tasks.onChange((change) => {
        offers.taskChanged(change);
        updates.taskChanged(change);
        this.#ended.taskChanged(change);
        const failure = failureIn(change);
        if (failure) this.#sessions.get(originOf(change.object)?.framework ?? '')?.send(failure);
        this.#stir();
      }),
      cell.nodes.onChange((change) => {
        offers.nodeChanged(change);
        this.#stir();
      }),
      cell.reservations.onChange(({ object }) => {
        offers.reservationChanged(object);
        this.#stir();
      }),
      cell.queues.onChange(() => {
        offers.queuesChanged();
        this.#stir();
      }),
      cell.frameworks.onChange(({ type, object }) => {
        if (type === 'deleted' || object.metadata.deletionTimestamp !== undefined) this.#removed(object);
      }),
    );
    for (const object of missed) updates.taskChanged({ type: 'deleted', object });
    for (const loop of this.#loops) loop.start();
  }

  /** Every scheduler has to look for the next master. */
  async stop(): Promise<void> {
    for (const leave of this.#waysOut.splice(0)) leave();
    for (const act of [...this.#whenStopped]) act();
    const sessions = [...this.#sessions.values()];
    this.#sessions.clear();
    for (const { stream } of sessions) stream.end();
    await Promise.all([...this.#loops.map((loop) => loop.stop()), ...sessions.map((one) => one.whenIdle())]);
    this.#messages.stop();
    this.#gathering?.cancel();
  }

  /** What is known of a framework, and who speaks for it. */
  speakerOf(id: string): { framework?: Framework | undefined; session?: Session | undefined } {
    const session = this.#sessions.get(id);
    return { session, framework: session?.framework ?? this.#options.cell.framework(id) };
  }

  /** What comes of it is told on the stream. */
  subscribe(
    call: NonNullable<SchedulerCall['subscribe']>,
    { stream, principal }: { stream: EventStream; principal: string | undefined },
  ): void {
    this.#subscribe(call, { stream, principal }).catch((error: unknown) => {
      stream.send({ type: 'ERROR', error: { message: messageOf(error) } });
      stream.end();
    });
  }

  /** What a scheduler says of itself from now on. Throws ApiError with words for it. */
  async update(
    session: Session,
    { framework_info, suppressed_roles = [] }: NonNullable<SchedulerCall['update_framework']>,
  ): Promise<void> {
    const { principal } = session.framework.spec;
    session.framework = await this.#context.frameworks.register(framework_info, principal);
    this.#context.offers.join(session, suppressed_roles);
    this.#stir();
  }

  take(session: Session, call: SchedulerCall): void {
    const { type = '' } = call;
    const work = async (): Promise<void> => {
      await handlers[type]?.(this.#context, session, call);
      this.#stir();
    };
    session.do(type, work, { isAboutTasks: aboutTasks.has(type) });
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
    this.#upkeep.wake();
    this.#stir();
  }

  #left(session: Session): void {
    if (this.#sessions.get(session.id) !== session) return;
    this.#sessions.delete(session.id);
    this.#context.offers.leave(session.id);
    this.#context.inverseOffers.leave(session.id);
    this.#upkeep.wake();
  }

  #removed({ metadata: { uid = '' } }: Framework): void {
    const session = this.#sessions.get(uid);
    session?.send({ type: 'ERROR', error: { message: 'Framework has been removed' } });
    session?.stream.end();
    this.#context.updates.forget(uid);
    this.#context.operations.forget(uid);
  }

  #stir(): void {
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
      if (session.toldMs <= silentSinceMs) session.send({ type: 'HEARTBEAT' });
  }
}
