/**
 * Logs the duration and the failures of each test file as soon as the file ends, so that a run that is killed keeps its
 * results. Only runs of a tier are logged, and not those that select tests by name.
 */
import type { Reporter, SerializedError, TestModule, Vitest } from 'vitest/node';
import { failureLine, readOutcome, tierOfRun } from './outcome.ts';
import { ResultLog } from './results.ts';

export class ResultRecorder implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
    if (tierOfRun(vitest)) new ResultLog(vitest.config.root).trim();
  }

  onTestModuleEnd(module: TestModule): void {
    this.#record(module, []);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    // Files share processes, so an unhandled error may come from any file of the run.
    const failures = unhandledErrors.map((error) => failureLine('unhandled error', error));
    if (failures.length > 0) for (const module of modules) this.#record(module, failures);
  }

  #record(module: TestModule, otherFailures: string[]): void {
    const [{ root, testNamePattern }, tier] = [this.#vitest.config, tierOfRun(this.#vitest)];
    if (!tier || testNamePattern) return;
    const path = module.relativeModuleId;
    const unfinished = [...module.children.allTests('pending')].map(
      ({ fullName }) => `UNFINISHED: ${path} > ${fullName}`,
    );
    new ResultLog(root).append({
      finishedAt: new Date().toISOString(),
      tier,
      path,
      seconds: Math.round(module.diagnostic().duration / 100) / 10,
      failures: [...readOutcome(module, this.#vitest).failures, ...unfinished, ...otherFailures],
      checkout: process.env['GANTRY_TEST_CHECKOUT'],
    });
  }
}
