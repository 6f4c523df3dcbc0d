/** What a program says of its framework, and what it is given to act with. */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { FrameworkInfo, SchedulerCall } from '../mesos/messages.ts';
import type { FrameworkOffer, Offer } from './offer.ts';
import type { TaskLaunch, TaskUpdate } from './task-launch.ts';

export interface FrameworkOptions {
  name: string;
  /** For whom it is offered room; default `*`. */
  role?: string;
  /** `http://127.0.0.1:5050`; default: the one that leads in the cluster of the kubeconfig, as kubectl has it. */
  master?: string | undefined;
  /** That of an earlier run, to take over its tasks. */
  id?: string | undefined;
  /** How long its tasks run on when `run` has ended, so that another may take over. Default: they end with it. */
  failoverSeconds?: number;
  /** Who it is, where the master asks. */
  principal?: string;
  secret?: string;
  /** The authority of the master's certificate, in PEM; default: the system's. */
  ca?: string;
  /** What else Mesos' FrameworkInfo can say; it counts more than the above. */
  mesos?: Partial<FrameworkInfo>;
  clock?: Clock;
  random?: Random;
  logger?: Logger;
}

/** What a framework can do. The master is told in this order; what comes of it arrives as events. */
export interface FrameworkActions {
  /** Given by the master; `id` of a later run. */
  readonly id: string;
  /** Starts tasks on one node, which has made these offers. What they leave is offered again. */
  launch(offers: Offer | readonly Offer[], tasks: readonly TaskLaunch[]): void;
  /** Offers that a handler has not used are given back by themselves. */
  decline(offers: Offer | readonly Offer[], options?: { refuseSeconds?: number }): void;
  kill(taskId: string): void;
  /** No more offers until `revive`, which also brings those that were declined. */
  suppress(): void;
  revive(): void;
  /** Ends the framework and its tasks; then `run` resolves. */
  finish(): void;
  /** Any other call of Mesos' scheduler API. */
  call(call: SchedulerCall): void;
}

export type Handler<Event> = (event: Event, actions: FrameworkActions) => Promise<void> | void;

export interface FrameworkHandlers {
  registered?: Handler<{ id: string }>;
  offers?: Handler<readonly FrameworkOffer[]>;
  rescinded?: Handler<{ offerId: string }>;
  status?: Handler<TaskUpdate>;
  message?: Handler<{ node: string; executor: string; data: Buffer }>;
  lost?: Handler<{ node: string; executor?: string }>;
  error?: Handler<Error>;
}
