/**
 * A client wrapper that injects faults in tests: network failures, server errors and simulated process
 * crashes.
 *
 *   const faulty = new FaultyClient(cluster.client);
 *   faulty.inject({ verb: 'create', kind: 'Task', nth: 2, fault: 'crashAfter' });
 *   runtime = new ControllerRuntime({ client: faulty.client, … });
 *
 * A fault before a call leaves the server unchanged. A fault after a call lets it take effect but discards
 * the response.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../client.ts';
import { type ClientCall, interceptClient, type Verb } from '../client-interceptor.ts';

/** Thrown to simulate a process crash. Every later call through the same client also throws it. */
export class SimulatedCrash extends Error {
  override name = 'SimulatedCrash';
}

export type Fault =
  /** Simulates a crash just before, or just after, the call takes effect. */
  | 'crashBefore'
  | 'crashAfter'
  /** The call takes effect, but the response is lost and the caller gets a Timeout. */
  | 'lostAnswer'
  /** The call fails with Conflict or ServiceUnavailable and has no effect. */
  | 'conflict'
  | 'unavailable'
  /** A list or watch fails with 410 Expired. */
  | 'expired';

export interface FaultRule {
  fault: Fault;
  verb?: Verb;
  kind?: string;
  /**
   * Which of the calls that match this rule get the fault. For example, with `nth: 3, times: 2`, the third
   * and fourth matching calls fail. Both values default to 1.
   */
  nth?: number;
  times?: number;
}

export class FaultyClient {
  /** The client to hand to the code under test. */
  readonly client: Client;
  /** The calls made through `client`, in order. */
  readonly calls: ClientCall[] = [];
  readonly #rules: { rule: FaultRule; seen: number }[] = [];
  readonly #openStreams = new Set<() => void>();
  /** Watch events are held until this promise resolves. */
  #gate: Promise<void> = Promise.resolve();
  #openGate = (): void => {};
  #crashed: SimulatedCrash | undefined;

  constructor(inner: Client) {
    this.client = interceptClient(inner, {
      call: (call, proceed) => this.#call(call, proceed),
      stream: (call, open) => this.#stream(call, open),
    });
  }

  get crashed(): boolean {
    return this.#crashed !== undefined;
  }

  inject(rule: FaultRule): this {
    this.#rules.push({ rule, seen: 0 });
    return this;
  }

  /** Fails every open watch, simulating a broken connection. */
  cutStreams(): void {
    for (const cut of [...this.#openStreams]) cut();
  }

  /** Delays all watch events until `releaseStreams` is called, so that caches become stale. */
  holdStreams(): void {
    this.releaseStreams();
    this.#gate = new Promise((resolve) => {
      this.#openGate = resolve;
    });
  }

  releaseStreams(): void {
    this.#openGate();
  }

  async #call<R>(call: ClientCall, proceed: () => Promise<R>): Promise<R> {
    if (this.#crashed) throw this.#crashed;
    this.calls.push(call);
    const fault = this.#faultFor(call);
    if (fault === 'crashBefore') throw this.#crash(call);
    if (fault && fault !== 'crashAfter' && fault !== 'lostAnswer') throw errorFor(fault, call);
    const answer = await proceed();
    if (fault === 'crashAfter') throw this.#crash(call);
    if (fault === 'lostAnswer') throw new ApiError('Timeout', `the response to ${describe(call)} was lost`);
    return answer;
  }

  async *#stream<R>(call: ClientCall, open: () => AsyncIterable<R>): AsyncGenerator<R> {
    if (this.#crashed) throw this.#crashed;
    this.calls.push(call);
    const fault = this.#faultFor(call);
    if (fault) throw fault.startsWith('crash') ? this.#crash(call) : errorFor(fault, call);
    let cut = (): void => {};
    const broken = new Promise<never>((_resolve, reject) => {
      cut = () =>
        reject(
          new ApiError('ServiceUnavailable', 'injected fault: the connection to the API server was cut'),
        );
    });
    broken.catch(() => {});
    this.#openStreams.add(cut);
    const source = open()[Symbol.asyncIterator]();
    try {
      for (;;) {
        const step = await Promise.race([source.next(), broken]);
        if (step.done) return;
        await Promise.race([this.#gate, broken]);
        yield step.value;
      }
    } finally {
      this.#openStreams.delete(cut);
      // Do not await the closing of the source stream. If the stream is blocked waiting for its next event,
      // the call never completes.
      source.return?.().catch(() => {});
    }
  }

  #faultFor(call: ClientCall): Fault | undefined {
    for (const entry of this.#rules) {
      const { verb, kind, nth = 1, times = 1, fault } = entry.rule;
      if ((verb && verb !== call.verb) || (kind && kind !== call.resource?.kind)) continue;
      entry.seen++;
      if (entry.seen >= nth && entry.seen < nth + times) return fault;
    }
    return undefined;
  }

  #crash(call: ClientCall): SimulatedCrash {
    this.#crashed = new SimulatedCrash(`simulated crash at ${describe(call)}`);
    this.cutStreams();
    return this.#crashed;
  }
}

function describe({ verb, resource, key, path }: ClientCall): string {
  return `${verb} ${resource?.plural ?? path ?? ''} ${key?.name ?? ''}`.trim();
}

function errorFor(fault: Fault, call: ClientCall): ApiError {
  const what = describe(call);
  switch (fault) {
    case 'conflict':
      return new ApiError('Conflict', `${what}: the object has been modified`);
    case 'expired':
      return new ApiError('Expired', `${what}: too old resource version`);
    default:
      return new ApiError('ServiceUnavailable', `${what}: the server cannot be reached`);
  }
}
