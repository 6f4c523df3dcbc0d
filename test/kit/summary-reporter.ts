/**
 * Ends a test run with every skipped test and its reason, every failure, and one line of counts. Failures come
 * last, so that the end of a long log names them. In CI, an unexpected skip is a failure.
 */
import type { Reporter, SerializedError, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';
import { isTier, tierOf } from '../tiers.ts';
import type { Prerequisite } from './prerequisites.ts';

const undeclared: Prerequisite = { isMet: false, reason: 'no reason given; skip with needs()' };

const maximumMessageLength = 600;

export class SummaryReporter implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const suites = modules.flatMap((module) => [module, ...module.children.allSuites()]);
    const inState = (state: string): TestCase[] => tests.filter((test) => test.result().state === state);
    // Vitest also calls a test skipped when a filter leaves it out, or when its `beforeAll` fails.
    const skipped = inState('skipped').filter((test) => !isInBrokenSuite(test) && this.#isSelected(test));
    const unexpected = process.env['CI'] ? skipped.filter((test) => !unmetOf(test).isOptional) : [];
    if (unexpected.length > 0) process.exitCode = 1;
    const expected = skipped.filter((test) => !unexpected.includes(test));
    const failures = [
      ...unexpected.map((test) => `UNEXPECTED SKIP: ${nameOf(test)}: ${unmetOf(test).reason}`),
      ...inState('failed').map((test) => failureLine(nameOf(test), test.result().errors?.[0])),
      ...suites
        .filter((suite) => suite.errors().length > 0)
        .map((suite) => failureLine(nameOf(suite), suite.errors()[0])),
      ...unhandledErrors.map((error) => failureLine('unhandled error', error)),
    ];
    for (const test of expected) this.#print(`skipped: ${nameOf(test)}: ${unmetOf(test).reason}`);
    for (const failure of failures) this.#print(failure);
    this.#print(`${inState('passed').length} passed, ${failures.length} failed, ${expected.length} skipped`);
  }

  #isSelected({ fullName, tags }: TestCase): boolean {
    const { testNamePattern, mode } = this.#vitest.config;
    if (isTier(mode) && tierOf(tags) !== mode) return false;
    return testNamePattern?.test(fullName.replaceAll(' > ', ' ')) ?? true;
  }

  #print(line: string): void {
    this.#vitest.logger.log(line);
  }
}

function nameOf(entity: TestCase | TestSuite | TestModule): string {
  return entity.type === 'module' ? entity.relativeModuleId : `${nameOf(entity.module)} > ${entity.fullName}`;
}

function failureLine(name: string, error: SerializedError | undefined): string {
  const message = String(error?.message).replace(/\s+/g, ' ').slice(0, maximumMessageLength);
  const line = error?.stacks?.find(({ file }) => file.includes('.test.'))?.line;
  return `FAILED: ${name}: ${message}${line ? ` (line ${line})` : ''}`;
}

function unmetOf(test: TestCase): Prerequisite {
  return test.meta().unmet ?? undeclared;
}

function isInBrokenSuite({ parent }: TestCase | TestSuite): boolean {
  return parent.errors().length > 0 || (parent.type === 'suite' && isInBrokenSuite(parent));
}
