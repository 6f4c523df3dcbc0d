/** The options, actions and event handlers of a Mesos framework. */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { FrameworkInfo, SchedulerCall } from '../mesos/messages.ts';
import type { FrameworkOffer, Offer } from './offer.ts';
import type { TaskLaunch, TaskUpdate } from './task-launch.ts';

export interface FrameworkOptions {
  name: string;
  /** The Mesos role to receive offers for. Defaults to `*`. */
  role?: string;
  /**
   * The URL of the Mesos master, such as `http://127.0.0.1:5050`. By default, the framework connects to the
   * cluster of the current kubeconfig context and uses the master that is the leader there.
   */
  master?: string | undefined;
  /** The framework ID from an earlier run of this framework. Set it to take over the tasks of that run. */
  id?: string | undefined;
  /**
   * How long the framework's tasks keep running after `run` returns. During this time, another instance of
   * the framework can take them over. By default, the tasks are killed as soon as `run` returns.
   */
  failoverSeconds?: number;
  /**
   * The principal to authenticate as, if the master requires authentication. `secret` is the principal's
   * password.
   */
  principal?: string;
  secret?: string;
  /** The PEM-encoded CA certificate that verifies the master. Defaults to the system's CAs. */
  ca?: string;
  /**
   * Additional fields for the Mesos FrameworkInfo message. They override any values that the other options
   * set.
   */
  mesos?: Partial<FrameworkInfo>;
  clock?: Clock;
  random?: Random;
  logger?: Logger;
}

/**
 * The calls that a framework can make. They are sent to the master in order, and their results arrive as
 * events.
 */
export interface FrameworkActions {
  /** The framework ID that the master assigned. Pass it as the `id` option to resume in a later run. */
  readonly id: string;
  /**
   * Launches tasks on the offered resources. All the offers must be for the same node. The master offers any
   * unused resources again.
   */
  launch(offers: Offer | readonly Offer[], tasks: readonly TaskLaunch[]): void;
  /** Declines offers. Offers that the offer handler does not use are declined automatically. */
  decline(offers: Offer | readonly Offer[], options?: { refuseSeconds?: number }): void;
  kill(taskId: string): void;
  /**
   * Tells the Mesos master to stop sending offers until `revive` is called. Calling `revive` also clears the
   * framework's offer filters, so the master can again offer resources that the framework declined earlier.
   */
  suppress(): void;
  revive(): void;
  /** Tears down the framework and kills its tasks, after which `run` resolves. */
  finish(): void;
  /** Sends a raw call of the Mesos scheduler API. Use it for calls that have no dedicated method. */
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
