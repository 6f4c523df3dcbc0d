/**
 * Renews the node's Lease: the sign of life without which the control plane gives the node up, and what keeps a second
 * machine of the same name from running the node's tasks as well.
 *
 * Invariants: it is renewed as long as the agent lives and can reach the API server, whatever else fails or takes long;
 * of two agents one has it. The other gets it only when it was not renewed for as long as it is good for.
 */
import { nodeLeaseNamespace } from '../../api/kinds/names.ts';
import { Lease } from '../../api/kinds/resources.ts';
import {
  answersAnnotation,
  answersForSeconds,
  linksAnnotation,
} from '../../api/kinds/services/load-balancer.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { microTimestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { AnsweredAddresses } from '../network/l2-announcer/answered-addresses.ts';

export interface NodeLeaseOptions {
  /** Should share no connections with others: a request on one that has died silently takes its whole deadline. */
  client: Client;
  /** The node's name. */
  node: string;
  /** `address:port` of this agent: there can be no other. */
  agent: string;
  leaseDurationSeconds: number;
  /** What the node answers for on its links: while it does, it is heard more often. */
  answered?: Pick<AnsweredAddresses, 'links' | 'isAnswering' | 'onChange' | 'heard'> | undefined;
  /** Called before a renewal is sent; what it returns, when the renewal has been confirmed. */
  onRenewal?: () => () => Promise<void>;
  logger: Logger;
  clock?: Clock;
}

/** While it answers for others: four times in what that is good for. */
const answeringMs = (answersForSeconds * 1000) / 4;

/** Of the Lease: where the agent is that renews it. */
const agentAnnotation = 'gantry.dev/agent';

/** Another agent that has the lease; whether it lives shows when it renews it. */
interface Rival {
  agent: string;
  renewTime: string | undefined;
  /** Monotonic. */
  seenMs: number;
}

export class NodeLease {
  /** Resolves when it was renewed for the first time, or when that could not be tried: tasks may be looked after. */
  readonly settled: Promise<void>;
  /** Resolves when another agent renews it, with where that is. */
  readonly taken: Promise<string>;
  #settle = (): void => {};
  #take: (agent: string) => void = () => {};
  readonly #options: NodeLeaseOptions;
  readonly #clock: Clock;
  readonly #loop: Loop;
  /** As it was written last. */
  #lease: Lease | undefined;
  #rival: Rival | undefined;

  constructor(options: NodeLeaseOptions) {
    const { leaseDurationSeconds, logger, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.settled = new Promise((resolve) => {
      this.#settle = resolve;
    });
    this.taken = new Promise((resolve) => {
      this.#take = resolve;
    });
    // Four times in its duration, and each time for no longer than until the next.
    const intervalMs = (leaseDurationSeconds * 1000) / 4;
    const { answered } = options;
    const step = async (): Promise<number> => {
      const pauseMs = answered?.isAnswering ? Math.min(answeringMs, intervalMs) : intervalMs;
      const late = new AbortController();
      const deadline = clock.after(pauseMs, () => late.abort());
      await this.#turn(late.signal).finally(() => deadline.cancel());
      return pauseMs;
    };
    const backoff = { baseMs: 200, maxMs: 2000 };
    this.#loop = new Loop({ name: 'node-lease', step, intervalMs, backoff, clock, logger });
    answered?.onChange(() => this.#loop.wake());
  }

  start(): this {
    this.#loop.start();
    return this;
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #turn(signal: AbortSignal): Promise<void> {
    try {
      const known = this.#lease ?? (await this.#read(signal));
      if (!this.#mayRenew(known)) return;
      await this.#renew(known, signal);
      this.#settle();
    } catch (error) {
      // Somebody else wrote it; or the answer to a renewal was lost.
      const isOutdated = this.#lease && hasReason(error, 'Conflict', 'NotFound');
      this.#lease = undefined;
      if (isOutdated) return this.#turn(signal);
      this.#settle();
      throw error;
    }
  }

  async #read(signal: AbortSignal): Promise<Lease | undefined> {
    const key = { namespace: nodeLeaseNamespace, name: this.#options.node };
    try {
      return await this.#options.client.get(Lease, key, { signal });
    } catch (error) {
      if (hasReason(error, 'NotFound')) return undefined;
      throw error;
    }
  }

  #mayRenew(lease: Lease | undefined): boolean {
    const { agent, node, leaseDurationSeconds, logger } = this.#options;
    const holder = lease?.metadata.annotations?.[agentAnnotation] ?? agent;
    if (holder === agent) {
      this.#rival = undefined;
      return true;
    }
    const renewTime = lease?.spec.renewTime;
    if (this.#rival?.agent !== holder) {
      this.#rival = { agent: holder, renewTime, seenMs: this.#clock.monotonicMs() };
      logger.warn({ node, holder }, 'another agent had this node last: waiting until its lease has run out');
    } else if (this.#rival.renewTime !== renewTime) this.#take(holder);
    const durationMs = 1000 * (lease?.spec.leaseDurationSeconds ?? leaseDurationSeconds);
    return (
      this.#clock.monotonicMs() - this.#rival.seenMs >= durationMs && this.#rival.renewTime === renewTime
    );
  }

  #annotationsOf(known: Lease | undefined): Record<string, string> {
    const { answered } = this.#options;
    const {
      [linksAnnotation]: _links,
      [answersAnnotation]: _answers,
      ...others
    } = known?.metadata.annotations ?? {};
    if (!answered?.links) return others;
    return {
      ...others,
      [linksAnnotation]: answered.links,
      ...(answered.isAnswering ? { [answersAnnotation]: 'true' } : {}),
    };
  }

  async #renew(known: Lease | undefined, signal: AbortSignal): Promise<void> {
    const { client, node, agent, leaseDurationSeconds, onRenewal } = this.#options;
    const confirmed = onRenewal?.();
    const annotations = { ...this.#annotationsOf(known), [agentAnnotation]: agent };
    const metadata = { ...(known?.metadata ?? { namespace: nodeLeaseNamespace, name: node }), annotations };
    const renewTime = microTimestamp(this.#clock.now());
    const spec = { ...known?.spec, holderIdentity: node, leaseDurationSeconds, renewTime };
    this.#lease = known
      ? await client.update(Lease, { ...known, metadata, spec }, { signal })
      : await client.create(Lease, { metadata, spec }, { signal });
    this.#options.answered?.heard();
    await confirmed?.();
  }
}

/** What to tell the people who started the second one. */
export function takenError(node: string, agent: string): ApiError {
  return new ApiError(
    'Conflict',
    `node ${node} has an agent already, at ${agent}: give this machine a name and a certificate of its own`,
  );
}
