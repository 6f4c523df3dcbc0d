/** Ends a test run with every skipped test and its reason, and one line of counts. In CI, an unexpected skip fails the run. */
import type { Reporter, SerializedError, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';
import type { Prerequisite } from './prerequisites.ts';

const undeclared: Prerequisite = { isMet: false, reason: 'no reason given; skip with needs()' };

export class SummaryReporter implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const suites = modules.flatMap((module) => [module, ...module.children.allSuites()]);
    const count = (state: string): number => tests.filter((test) => test.result().state === state).length;
    // Vitest also calls a test skipped when `-t` leaves it out, or when its `beforeAll` fails.
    const pattern = this.#vitest.config.testNamePattern;
    const skipped = tests.filter(
      (test) =>
        test.result().state === 'skipped' &&
        !isInBrokenSuite(test) &&
        (!pattern || pattern.test(test.fullName.replaceAll(' > ', ' '))),
    );
    const unexpected = process.env['CI'] ? skipped.filter((test) => !unmetOf(test).isOptional) : [];
    for (const test of skipped) {
      const label = unexpected.includes(test) ? 'UNEXPECTED SKIP' : 'skipped';
      this.#print(`${label}: ${test.module.relativeModuleId} > ${test.fullName}: ${unmetOf(test).reason}`);
    }
    if (unexpected.length > 0) process.exitCode = 1;
    const brokenSuites = suites.filter((suite) => suite.errors().length > 0).length;
    const failed = count('failed') + brokenSuites + unhandledErrors.length + unexpected.length;
    this.#print(`${count('passed')} passed, ${failed} failed, ${skipped.length - unexpected.length} skipped`);
  }

  #print(line: string): void {
    this.#vitest.logger.log(line);
  }
}

function unmetOf(test: TestCase): Prerequisite {
  return test.meta().unmet ?? undeclared;
}

function isInBrokenSuite({ parent }: TestCase | TestSuite): boolean {
  return parent.errors().length > 0 || (parent.type === 'suite' && isInBrokenSuite(parent));
}
