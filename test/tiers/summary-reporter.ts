/**
 * Ends a test run with every skipped test and its reason, the state of failed clusters, every failure, and one line of
 * counts. Failures come last, so that the end of a long log names them.
 */
import type { Reporter, SerializedError, TestModule, Vitest } from 'vitest/node';
import { failureLine, readOutcome } from './outcome.ts';

export class SummaryReporter implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    const outcomes = modules.map((module) => readOutcome(module, this.#vitest));
    const passed = outcomes.reduce((sum, outcome) => sum + outcome.passed, 0);
    const skips = outcomes.flatMap((outcome) => outcome.skips);
    const failures = [
      ...outcomes.flatMap((outcome) => outcome.failures),
      ...unhandledErrors.map((error) => failureLine('unhandled error', error)),
    ];
    const evidence = modules.flatMap((module) => {
      const text = module.meta().evidence;
      return text ? `=== the clusters of ${module.relativeModuleId} at its first failure\n${text}` : [];
    });
    // Vitest does not fail a run for a skip.
    if (failures.length > 0) process.exitCode = 1;
    const counts = `${passed} passed, ${failures.length} failed, ${skips.length} skipped`;
    for (const line of [...skips, ...evidence, ...failures, counts]) this.#vitest.logger.log(line);
  }
}
