/**
 * Detects a dead peer. A frozen or disconnected peer leaves its connections open, so callers would wait until
 * their deadline, or forever. The monitor therefore sends a separate probe if the peer has sent nothing for a
 * while. It does so only while requests or streams are in flight.
 */
import { type Clock, sleep, type Timer } from '../../../lib/clock.ts';

export interface LivenessMonitorOptions {
  clock: Clock;
  /**
   * Sends a small health check request to the remote server. The promise must reject if the server is
   * unreachable. The monitor cancels the request through the AbortSignal argument once it no longer needs the
   * response.
   */
  probe: (signal: AbortSignal) => Promise<unknown>;
  /** The probe timeout. If this is a function, it is called before each probe to get the timeout. */
  timeoutMs: number | (() => number);
  /** Returns how long the peer may be idle before it is probed. */
  quietMs: () => number;
  /**
   * Called when the remote server fails the health check. The callback should abort all pending requests and
   * streams to that server.
   */
  onUnresponsive: () => void;
}

/** The longest delay from a new request to the next check, because the request may have shortened `quietMs`. */
const shortCheckMs = 1_000;
/**
 * If this process stalls, for example on a busy machine, a probe can time out while its response is waiting
 * to be read. After a stall, the monitor extends the timeout by this much so that it can read the response.
 */
const stallGraceMs = 1_000;

export class LivenessMonitor {
  readonly #options: LivenessMonitorOptions;
  #inFlight = 0;
  #lastContactMs = 0;
  #timer: Timer | undefined;
  #hasLongTimer = false;

  constructor(options: LivenessMonitorOptions) {
    this.#options = options;
  }

  begin(): void {
    if (this.#inFlight++ === 0) this.recordContact();
    this.#cancelLongTimer();
    this.#timer ??= this.#nextCheck(shortCheckMs);
  }

  recordContact(): void {
    this.#lastContactMs = this.#options.clock.monotonicMs();
  }

  end(): void {
    if (--this.#inFlight === 0) this.#cancelLongTimer();
  }

  readonly #check = (): void => {
    const isDue = this.#inFlight > 0 && this.#quietLeftMs() <= 0;
    this.#hasLongTimer = false;
    void (isDue ? this.#probe() : Promise.resolve()).then(() => {
      this.#timer = this.#inFlight > 0 ? this.#nextCheck(Number.POSITIVE_INFINITY) : undefined;
    });
  };

  #nextCheck(withinMs: number): Timer {
    const leftMs = this.#quietLeftMs();
    const delayMs = leftMs > 0 ? Math.min(leftMs, withinMs) : shortCheckMs;
    this.#hasLongTimer = delayMs > shortCheckMs;
    return this.#options.clock.after(delayMs, this.#check);
  }

  /** Cancels the next check unless it is imminent, so that a busy client does not set a timer for each request. */
  #cancelLongTimer(): void {
    if (!this.#hasLongTimer) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #quietLeftMs(): number {
    const { clock, quietMs } = this.#options;
    return this.#lastContactMs + quietMs() - clock.monotonicMs();
  }

  async #probe(): Promise<void> {
    const { clock, probe, onUnresponsive } = this.#options;
    const askedMs = clock.monotonicMs();
    const asking = new AbortController();
    const [isThere, isNot] = [() => true, () => false];
    const answers = await Promise.race([
      probe(asking.signal).then(isThere, isNot),
      this.#wait(asking.signal).then(isNot),
    ]);
    asking.abort();
    if (answers) this.recordContact();
    else if (this.#lastContactMs <= askedMs) onUnresponsive();
  }

  /**
   * Waits for as long as the remote server is allowed to take to answer a health check request. If the timer
   * fires late, this process was stalled, and the answer may have arrived without being read. In that case,
   * waits a little longer.
   */
  async #wait(signal: AbortSignal): Promise<void> {
    const { clock, timeoutMs: timeout } = this.#options;
    const timeoutMs = typeof timeout === 'number' ? timeout : timeout();
    const dueMs = clock.monotonicMs() + timeoutMs;
    await sleep(clock, timeoutMs, signal);
    if (clock.monotonicMs() - dueMs > stallGraceMs / 4) await sleep(clock, stallGraceMs, signal);
  }
}
