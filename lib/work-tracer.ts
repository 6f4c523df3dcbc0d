/**
 * Writes a supervised process's heartbeat, and finds out which work makes the process hang or crash (design 0099).
 *
 * Reconciles interleave at every `await`, so only async hooks can tell whose code is running. The hooks are too
 * slow for everyday use. The tracer therefore enables them only for a while after a failure or a long stall, and
 * identifies the work when the failure happens again.
 */
import { type AsyncHook, createHook, executionAsyncResource } from 'node:async_hooks';
import { freemem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { backgroundClock, type Clock } from './clock.ts';
import { type Failure, failureVariable, Heartbeat, heartbeatVariable, type TracedWork } from './heartbeat.ts';
import { ownCpuMs } from './idle-collector.ts';
import { Loop } from './loop.ts';
import { stderrLogger } from './stderr-logger.ts';

const beatEveryMs = 2000;
const traceForMs = 10 * 60_000;
/** Computing for this long without a break is a stall, because a leader then cannot renew its Lease. */
const stallMs = 10_000;
/**
 * Work is blamed for running out of memory, constant collection or swapping only if it started with the heap below
 * this share of its maximum. The maximum is the heap limit, or less if the machine lacks free memory.
 */
const maxHeapShare = 2 / 3;
/** The async resources that continue the work that created them. Connections are shared, so they do not. */
const continuations = new Set(['PROMISE', 'Timeout', 'Immediate', 'TickObject', 'Microtask']);

interface Attempt {
  work: TracedWork;
  hadFreeHeap: boolean;
  isOver: boolean;
}

export interface TracerOptions {
  heartbeat: Heartbeat;
  clock: Clock;
  /** Returns the CPU time that the process has used so far. */
  cpuMs: () => number;
  /** Returns the memory that the machine has available. */
  freeBytes: () => number;
  lastFailure?: Failure | undefined;
}

export class WorkTracer {
  readonly heartbeat: Heartbeat;
  readonly #clock: Clock;
  readonly #cpuMs: () => number;
  readonly #freeBytes: () => number;
  readonly #hook: AsyncHook;
  readonly #loop: Loop;
  readonly #attempts = new WeakMap<object, Attempt>();
  /** The IDs of the work that has stalled the process once. A single stall could be a garbage collection. */
  readonly #suspects = new Set<string>();
  readonly #lastFailure: Failure | undefined;
  #onCulprit: (failure: Required<Failure>) => void = () => {};
  #traceUntilMs: number | undefined;
  /** The size to which the heap could grow at the last heartbeat of a trace. */
  #maxHeapBytes = 0;
  #beatAt: { ms: number; cpuMs: number };
  /** The attempt whose code is running. */
  #current: Attempt | undefined;
  /** The attempt that the heartbeat file names. It is replaced only when other code runs, which halves the writes. */
  #published: Attempt | undefined;
  #publishedAtMs = 0;

  constructor({ heartbeat, clock, cpuMs, freeBytes, lastFailure }: TracerOptions) {
    this.heartbeat = heartbeat;
    this.#clock = clock;
    this.#cpuMs = cpuMs;
    this.#freeBytes = freeBytes;
    this.#lastFailure = lastFailure;
    this.#beatAt = { ms: clock.monotonicMs(), cpuMs: cpuMs() };
    this.#hook = createHook({
      init: (_id, type, _trigger, resource) => {
        if (this.#current?.isOver === false && continuations.has(type))
          this.#attempts.set(resource, this.#current);
      },
      before: () => this.#enter(this.#attempts.get(executionAsyncResource())),
      after: () => {
        this.#current = undefined;
      },
    });
    const step = async (): Promise<void> => this.#beat();
    this.#loop = new Loop({
      name: 'heartbeat',
      isAligned: true,
      step,
      intervalMs: beatEveryMs,
      clock,
      logger: stderrLogger,
    });
  }

  start(): this {
    if (this.#lastFailure) this.#trace();
    this.#loop.start();
    return this;
  }

  async stop(): Promise<void> {
    this.#endTrace();
    await this.#loop.stop();
  }

  /** Calls `listener` for work that ended the previous process, and for work that keeps stalling this one. */
  onCulprit(listener: (failure: Required<Failure>) => void): void {
    this.#onCulprit = listener;
    const { cause, culprit } = this.#lastFailure ?? {};
    if (cause && culprit) listener({ cause, culprit });
  }

  /**
   * Runs one piece of work. Starting it counts as progress, so that a long series of short pieces, such as the
   * first list of a large cluster, is not a hang. `describe` is called only during a trace.
   */
  run<R>(describe: () => TracedWork, body: () => R): R {
    if (this.#clock.monotonicMs() - this.#beatAt.ms >= beatEveryMs) this.#beat();
    if (this.#traceUntilMs === undefined) return body();
    const hadFreeHeap = getHeapStatistics().used_heap_size < maxHeapShare * this.#maxHeapBytes;
    const attempt: Attempt = { work: describe(), hadFreeHeap, isOver: false };
    const end = (): void => {
      attempt.isOver = true;
    };
    const outer = this.#current;
    let result: R | undefined;
    this.#enter(attempt);
    try {
      result = body();
      return result;
    } finally {
      this.#enter(outer);
      if (result instanceof Promise) result.then(end, end);
      else end();
    }
  }

  reportCrash(): void {
    // No hook announces an unhandled rejection, but its promise is the current resource.
    this.heartbeat.reportCrash((this.#current ?? this.#attempts.get(executionAsyncResource()))?.work);
  }

  #enter(attempt: Attempt | undefined): void {
    this.#current = attempt;
    const next = attempt?.hadFreeHeap ? attempt : undefined;
    const previous = this.#published;
    if (next === previous) return;
    const hasStalled = previous !== undefined && this.#hasStalledSince(this.#publishedAtMs);
    this.#published = next;
    this.#publishedAtMs = this.#clock.monotonicMs();
    this.heartbeat.setWork(next?.work);
    if (hasStalled) this.#suspect(previous.work);
  }

  #suspect(work: TracedWork): void {
    // Call the listener from a timer, because this runs in an async hook, where an exception would end the process.
    if (this.#suspects.has(work.id))
      this.#clock.after(0, () => this.#onCulprit({ cause: 'hang', culprit: work }));
    this.#suspects.add(work.id);
  }

  /** A stall needs both elapsed and CPU time, because time also passes while the machine is suspended or overloaded. */
  #hasStalledSince(sinceMs: number): boolean {
    return this.#clock.monotonicMs() - sinceMs >= stallMs && this.#cpuMs() - this.#beatAt.cpuMs >= stallMs;
  }

  #beat(): void {
    const ms = this.#clock.monotonicMs();
    if (this.#hasStalledSince(this.#beatAt.ms)) this.#trace();
    else if (ms >= (this.#traceUntilMs ?? Number.POSITIVE_INFINITY)) this.#endTrace();
    if (this.#traceUntilMs !== undefined) {
      const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
      this.#maxHeapBytes = Math.min(limit, used + this.#freeBytes());
    }
    this.#beatAt = { ms, cpuMs: this.#cpuMs() };
    this.heartbeat.beat();
  }

  #trace(): void {
    this.#traceUntilMs = this.#clock.monotonicMs() + traceForMs;
    this.#hook.enable();
  }

  #endTrace(): void {
    this.#traceUntilMs = undefined;
    this.#hook.disable();
    this.#suspects.clear();
    this.#enter(undefined);
  }
}

/**
 * Starts the heartbeat if a supervisor has asked for one. Removes the supervisor's variables from `environment`,
 * so that child processes do not inherit them.
 */
export function startHeartbeat(environment: NodeJS.ProcessEnv): WorkTracer | undefined {
  const { [heartbeatVariable]: file, [failureVariable]: failure } = environment;
  if (file === undefined) return undefined;
  delete environment[heartbeatVariable];
  delete environment[failureVariable];
  const tracer = new WorkTracer({
    heartbeat: new Heartbeat(file),
    clock: backgroundClock,
    cpuMs: ownCpuMs,
    freeBytes: freemem,
    lastFailure: failure === undefined ? undefined : (JSON.parse(failure) as Failure),
  });
  process.on('uncaughtExceptionMonitor', () => tracer.reportCrash());
  return tracer.start();
}
