/**
 * Whether a peer lives that says nothing: asked on another way, for as long as something is under way with it. One that is
 * frozen or unplugged leaves its connections standing, and whoever waits on them would wait for their deadline, or for ever.
 */
import { type Clock, sleep, type Timer } from '../../../lib/clock.ts';

export interface PulseOptions {
  clock: Clock;
  /** Rejects when the peer cannot be reached. The signal aborts when nobody waits for an answer any more. */
  ask: (signal: AbortSignal) => Promise<unknown>;
  /** For the answer; a function is called for each question. */
  timeoutMs: number | (() => number);
  /** How long it may be quiet now before it is asked. */
  quietMs: () => number;
  /** It does not live: gives up what is under way. */
  onSilent: () => void;
}

/** Sooner when it will have been quiet for long enough before. */
const checkEveryMs = 1_000;
/** Time enough to read an answer that is there, on a machine that is busy. */
const lookMs = 1_000;

export class Pulse {
  readonly #options: PulseOptions;
  #underWay = 0;
  #heardMs = 0;
  #timer: Timer | undefined;

  constructor(options: PulseOptions) {
    this.#options = options;
  }

  begin(): void {
    if (this.#underWay++ === 0) this.heard();
    this.#timer ??= this.#nextCheck();
  }

  heard(): void {
    this.#heardMs = this.#options.clock.monotonicMs();
  }

  end(): void {
    this.#underWay--;
  }

  readonly #check = (): void => {
    const { clock, quietMs } = this.#options;
    const isDue = this.#underWay > 0 && clock.monotonicMs() - this.#heardMs >= quietMs();
    void (isDue ? this.#ask() : Promise.resolve()).then(() => {
      this.#timer = this.#underWay > 0 ? this.#nextCheck() : undefined;
    });
  };

  #nextCheck(): Timer {
    const { clock, quietMs } = this.#options;
    const leftMs = this.#heardMs + quietMs() - clock.monotonicMs();
    return clock.after(leftMs > 0 ? Math.min(leftMs, checkEveryMs) : checkEveryMs, this.#check);
  }

  async #ask(): Promise<void> {
    const { clock, ask, onSilent } = this.#options;
    const askedMs = clock.monotonicMs();
    const asking = new AbortController();
    const [isThere, isNot] = [() => true, () => false];
    const answers = await Promise.race([
      ask(asking.signal).then(isThere, isNot),
      this.#wait(asking.signal).then(isNot),
    ]);
    asking.abort();
    if (answers) this.heard();
    else if (this.#heardMs <= askedMs) onSilent();
  }

  /** Who was held up itself, and comes late to its own deadline, first looks at what has arrived since. */
  async #wait(signal: AbortSignal): Promise<void> {
    const { clock, timeoutMs: timeout } = this.#options;
    const timeoutMs = typeof timeout === 'number' ? timeout : timeout();
    const dueMs = clock.monotonicMs() + timeoutMs;
    await sleep(clock, timeoutMs, signal);
    if (clock.monotonicMs() - dueMs > lookMs / 4) await sleep(clock, lookMs, signal);
  }
}
