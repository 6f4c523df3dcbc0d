/** One direction of a connection. Like TCP, it keeps the order of messages, and holds them back during a partition. */
import { type Host, kernel, type Process } from './kernel.ts';

const retransmitMs = 1000;

/** If set, every message takes this long, so that counts do not depend on the seed. */
export const latency = { fixedMs: undefined as number | undefined };

/** Most messages take a few milliseconds. A few take much longer, so that other connections overtake them. */
function latencyMs(): number {
  const draw = kernel.random.next();
  return Math.ceil(draw < 0.02 ? draw * 10_000 : draw * 4);
}

export class Link {
  /** Added to the latency of each message. */
  extraMs = 0;
  readonly #from: Host;
  readonly #to: Process;
  readonly #isStalled: (() => boolean) | undefined;
  #messages: (() => unknown)[] = [];

  constructor(from: Host, to: Process, isStalled?: () => boolean) {
    this.#from = from;
    this.#to = to;
    this.#isStalled = isStalled;
  }

  /** Runs `message` in the receiving process once it has arrived there. */
  send(message: () => unknown): void {
    if (this.#to.isAlive && this.#messages.push(message) === 1)
      this.#to.after((latency.fixedMs ?? latencyMs()) + this.extraMs, () => this.#deliver());
  }

  /** Drops the messages that have not arrived. */
  clear(): void {
    this.#messages = [];
  }

  #deliver(): void {
    if (this.#messages.length === 0) return;
    if (this.#from.reaches(this.#to.host) && !this.#isStalled?.())
      for (const message of this.#messages.splice(0)) message();
    else this.#to.after(retransmitMs, () => this.#deliver());
  }
}
