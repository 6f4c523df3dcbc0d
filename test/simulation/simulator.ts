/** Runs scenarios in worker processes, because a simulation takes over the timers and files of its whole process. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mainThreadStatSync, msPerTick } from '../../lib/proc-stat.ts';
import { root } from '../structure/source-tree.ts';
import { bundleSimulation } from './bundle.ts';
import type { RevertedFix } from './reverted-fixes.ts';
import type { Result, Scenario } from './scenario/scenario.ts';

/** A run that needs this much CPU time is in an endless loop. Elapsed time would depend on the machine's load. */
const hangCpuMs = 240_000;
const watchdogMs = 5000;

export class Simulator {
  readonly #directory: string;
  readonly #idle: ChildProcess[] = [];

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async open(reverted?: RevertedFix): Promise<Simulator> {
    const cache = join(root, 'node_modules/.cache');
    await mkdir(cache, { recursive: true });
    const directory = await mkdtemp(join(cache, 'simulation-'));
    await bundleSimulation(join(directory, 'worker.cjs'), reverted);
    return new Simulator(directory);
  }

  /** Concurrent calls use separate processes. */
  async run(scenario: Scenario): Promise<Result> {
    const worker =
      this.#idle.pop() ??
      fork(join(this.#directory, 'worker.cjs'), {
        env: { TZ: 'UTC' },
        execArgv: ['--max-semi-space-size=64', '--no-flush-bytecode'],
      });
    const done = new AbortController();
    const cpuMs = () => (mainThreadStatSync(worker.pid!)?.cpuTicks ?? 0) * msPerTick;
    const limitMs = cpuMs() + hangCpuMs;
    const watchdog = setInterval(() => cpuMs() > limitMs && worker.kill('SIGKILL'), watchdogMs);
    worker.send(scenario);
    const result: Result | undefined = await Promise.race([
      once(worker, 'message', { signal: done.signal }).then(([message]) => message),
      once(worker, 'exit', { signal: done.signal }).then(() => undefined),
    ]);
    done.abort();
    clearInterval(watchdog);
    if (result) this.#idle.push(worker);
    const failure = { rule: 'R14 hang', message: 'the simulation hung or crashed' };
    return result ?? { failure, simulatedMs: 0, digest: '', counts: {}, trace: [] };
  }

  /** Removes steps for as long as the same rule still fails. */
  async shrink(scenario: Scenario, result: Result): Promise<{ scenario: Scenario; result: Result }> {
    let best = { scenario, result };
    for (let size = Math.ceil(scenario.steps.length / 3); size >= 1; size = Math.floor(size / 2))
      for (let end = best.scenario.steps.length; end > 0; end -= size) {
        const steps = best.scenario.steps.filter((_step, index) => index < end - size || index >= end);
        const smaller = { seed: scenario.seed, steps };
        const outcome = await this.run(smaller);
        if (outcome.failure?.rule === result.failure?.rule) best = { scenario: smaller, result: outcome };
      }
    return best;
  }

  async close(): Promise<void> {
    for (const worker of this.#idle.splice(0)) {
      worker.disconnect();
      await once(worker, 'exit');
    }
    await rm(this.#directory, { recursive: true });
  }
}
