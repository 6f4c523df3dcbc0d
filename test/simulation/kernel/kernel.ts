/**
 * Runs the processes of many machines in one thread, one event at a time, on virtual time.
 *
 * Every promise and timer belongs to the simulated process that created it. A killed process therefore stops between
 * any two events, without running any cleanup, as after SIGKILL.
 */
import { promiseHooks } from 'node:v8';
import { Volume } from 'memfs';
import { type Random, seededRandom } from '../../../lib/random.ts';

export const epochMs = Date.UTC(2030, 0, 1);
/** More events than this within one virtual second mean that a process spins. */
const maxEventsPerSecond = 200_000;
const realImmediate = setImmediate;

export class Host {
  readonly name: string;
  readonly processes = new Set<Process>();
  disk = new Volume();
  clockOffsetMs = 0;
  isOn = true;
  /** The host is cut off from all others until this time. */
  cutUntilMs = 0;

  constructor(name: string) {
    this.name = name;
  }

  get isReachable(): boolean {
    return this.isOn && this.cutUntilMs <= kernel.nowMs;
  }

  reaches(other: Host): boolean {
    return other === this || (this.isReachable && other.isReachable);
  }
}

export class Process {
  readonly host: Host;
  readonly name: string;
  readonly onExit = new Set<() => void>();
  isAlive = true;
  pausedUntilMs = 0;

  constructor(host: Host, name: string) {
    this.host = host;
    this.name = `${host.name}/${name}`;
    host.processes.add(this);
  }

  /** Runs `work` as this process after a delay, unless the process has been killed by then. */
  after(delayMs: number, work: () => unknown): KernelEvent {
    return kernel.schedule(this, kernel.nowMs + delayMs, work);
  }

  kill(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.host.processes.delete(this);
    for (const listener of this.onExit) listener();
  }
}

export interface KernelEvent {
  atMs: number;
  order: number;
  process: Process;
  /** Unset once the event is canceled. */
  work: (() => unknown) | undefined;
}

const isEarlier = (a: KernelEvent, b: KernelEvent): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);

class Kernel {
  nowMs = 0;
  random: Random = seededRandom(0);
  /** The process whose code is running. Unset outside a simulation. */
  current: Process | undefined;
  #heap: KernelEvent[] = [];
  #order = 0;
  #outcome: { error?: unknown } | undefined;

  schedule(process: Process, atMs: number, work: () => unknown): KernelEvent {
    return this.#push({ atMs, order: this.#order++, process, work });
  }

  /** Ends the run with an error. Only the first error counts. */
  fail(error: unknown): void {
    this.#outcome ??= { error };
  }

  /** Runs `main` as the first process until it ends or any process fails. Returns the error, if there was one. */
  run(seed: number, main: () => Promise<void>): Promise<unknown> {
    this.nowMs = 0;
    this.random = seededRandom(seed);
    this.#heap = [];
    this.#outcome = undefined;
    new Process(new Host('outside'), 'scenario').after(0, async () => {
      await main();
      this.#outcome ??= {};
    });
    let [second, events] = [0, 0];
    return new Promise((resolve) => {
      // Node.js runs all pending promise callbacks between two turns, so each event has its full effect before the next.
      const turn = (): void => {
        this.current = undefined;
        const event = this.#outcome ? undefined : this.#next();
        if (!event) {
          resolve(this.#outcome ? this.#outcome.error : new Error('all processes wait forever'));
          return;
        }
        realImmediate(turn);
        this.nowMs = event.atMs;
        this.current = event.process;
        if (event.atMs >= second + 1000) [second, events] = [event.atMs, 0];
        try {
          if (++events > maxEventsPerSecond) throw new Error(`${event.process.name} is in a busy loop`);
          event.work?.();
        } catch (error) {
          this.fail(error);
        }
      };
      realImmediate(turn);
    });
  }

  #next(): KernelEvent | undefined {
    for (let event = this.#pop(); event; event = this.#pop()) {
      if (!event.work || !event.process.isAlive) continue;
      if (event.process.pausedUntilMs <= event.atMs) return event;
      event.atMs = event.process.pausedUntilMs;
      event.order = this.#order++;
      this.#push(event);
    }
    return undefined;
  }

  #push(event: KernelEvent): KernelEvent {
    const heap = this.#heap;
    let at = heap.length;
    for (; at > 0 && isEarlier(event, heap[(at - 1) >> 1]!); at = (at - 1) >> 1)
      heap[at] = heap[(at - 1) >> 1]!;
    heap[at] = event;
    return event;
  }

  #pop(): KernelEvent | undefined {
    const heap = this.#heap;
    const [first, last] = [heap[0], heap.pop()];
    if (!last || heap.length === 0) return first;
    let at = 0;
    for (let child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && isEarlier(heap[child + 1]!, heap[child]!)) child++;
      if (!isEarlier(heap[child]!, last)) break;
      heap[at] = heap[child]!;
    }
    heap[at] = last;
    return first;
  }
}

export const kernel = new Kernel();

export const self = (): Process => kernel.current!;

export function delay(ms: number): Promise<void> {
  return new Promise((resolve) => self().after(ms, resolve));
}

/** Waits for a random time between the two limits. */
export const delayBetween = (minMs: number, maxMs: number): Promise<void> =>
  delay(minMs + Math.floor(kernel.random.next() * (maxMs - minMs)));

type OwnedPromise = Promise<unknown> & { owner?: Process | undefined };

promiseHooks.onInit((promise: OwnedPromise) => {
  promise.owner = kernel.current;
});
promiseHooks.onBefore((promise: OwnedPromise) => {
  kernel.current = promise.owner;
});
process.on('unhandledRejection', (error) => kernel.fail(error));
