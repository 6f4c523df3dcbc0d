/**
 * Calls that are under way, and how the last ones ended. They take minutes, so nobody waits for them: when one ends, its
 * pool is looked at again. Nothing rests on what is remembered here; a call that is forgotten is made again, for the same
 * machine.
 */

import type { ProviderCall } from '../../../api/kinds/autoscaling/node-pool.ts';
import type { Machine, NodePool } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { durationMs } from '../../../lib/duration.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { programProblem, runProgram } from '../../operator-program.ts';
import type { Answer } from '../machine-step.ts';
import { environmentOf, machineRequest, readAnswer, type Verb } from './request.ts';
import { askWebhook } from './webhook.ts';

export interface ProviderOptions {
  /** The programs that may be run; absent: none. */
  directory?: string | undefined;
  /** Ends with the term of leadership, and all calls with it. */
  signal: AbortSignal;
}

/** Each may be a process. Beside these, every pool has one call to fetch and one to return that wait for no other pool. */
const sharedCallsAtOnce = 16;

export class ProviderCalls {
  readonly #options: ProviderOptions;
  readonly #shared = new InFlightLimit(sharedCallsAtOnce);
  /** By pool. */
  readonly #own = new Map<string, Record<Verb, InFlightLimit>>();
  /** By pool and machine; undefined: under way. */
  readonly #calls = new Map<string, { about: string; answer?: Answer }>();
  #onEnd: (pool: string) => void = () => {};

  constructor(options: ProviderOptions) {
    this.#options = options;
  }

  /** Replaces who was told before. */
  tell(onEnd: (pool: string) => void): void {
    this.#onEnd = onEnd;
  }

  /** Why nothing can be fetched or returned, whatever the machine. */
  async problemOf({ spec }: NodePool): Promise<string | undefined> {
    const { directory } = this.#options;
    const problems = await Promise.all(
      [spec.provision, spec.release].map(
        ({ command }) => command && programProblem({ directory, flag: '--machine-providers' }, command),
      ),
    );
    return problems.find((problem) => problem !== undefined);
  }

  start(pool: NodePool, { verb, machine, client }: { verb: Verb; machine: Machine; client: Client }): void {
    const key = keyOf(pool, machine);
    if (this.isCalled(pool, machine)) return;
    const call: { about: string; answer?: Answer } = { about: phaseOf(machine) };
    this.#calls.set(key, call);
    const { name } = pool.metadata;
    let isBegun = false;
    const callOnce = async (): Promise<void> => {
      if (isBegun) return;
      isBegun = true;
      call.answer = await this.#call(pool.spec[verb], { pool, verb, machine, client });
      this.#onEnd(name);
    };
    // It stands in both lines, so that a provider that hangs holds up no other.
    void this.#ownOf(name)[verb].run(callOnce);
    void this.#shared.run(callOnce);
  }

  #ownOf(pool: string): Record<Verb, InFlightLimit> {
    const own = this.#own.get(pool) ?? { provision: new InFlightLimit(1), release: new InFlightLimit(1) };
    this.#own.set(pool, own);
    return own;
  }

  isCalled(pool: NodePool, machine: Machine): boolean {
    const call = this.#calls.get(keyOf(pool, machine));
    return call !== undefined && call.answer === undefined;
  }

  /** Of the call for what the machine is in now; what was asked of it before is of no interest any more. */
  answerOf(pool: NodePool, machine: Machine): Answer | undefined {
    const call = this.#calls.get(keyOf(pool, machine));
    return call?.about === phaseOf(machine) ? call.answer : undefined;
  }

  /** Of machines that are no more. */
  forget(pool: NodePool): void {
    const known = new Set((pool.status.machines ?? []).map((machine) => keyOf(pool, machine)));
    for (const [key, { answer }] of this.#calls)
      if (key.startsWith(`${pool.metadata.name}/`) && answer && !known.has(key)) this.#calls.delete(key);
    if (known.size === 0) this.#own.delete(pool.metadata.name);
  }

  async #call(
    { command, webhook, timeout }: ProviderCall,
    { pool, verb, machine, client }: { pool: NodePool; verb: Verb; machine: Machine; client: Client },
  ): Promise<Answer> {
    const { directory, signal } = this.#options;
    const request = machineRequest(pool, verb, machine);
    const limits = { timeoutMs: durationMs(timeout) ?? 0, signal };
    if (signal.aborted) return { ok: false, message: 'was not called: the controllers end' };
    if (webhook) return askWebhook({ webhook, client, request, ...limits });
    if (directory === undefined || command === undefined) return { ok: false, message: 'has no program' };
    const environment = environmentOf(request);
    const said = await runProgram({ directory, command, environment, input: request, ...limits });
    return said.ok ? readAnswer(said.text) : said;
  }
}

const keyOf = ({ metadata }: NodePool, { id }: Machine): string => `${metadata.name}/${id}`;
const phaseOf = ({ phase, since, failures = 0 }: Machine): string => `${phase} ${since} ${failures}`;
