/** Turns Vitest's results for one test file into the counts and lines that the reporters use. */
import type { SerializedError, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';
import type { Prerequisite } from '../kit/prerequisites.ts';
import { isTier, type Tier, tierOf } from './test-files.ts';

export interface Outcome {
  passed: number;
  /** One line for each test that was allowed to be skipped. */
  skips: string[];
  /** One line for each failed test or hook. With `CI` set, a skip is a failure unless its prerequisite is optional. */
  failures: string[];
}

const undeclared: Prerequisite = { isMet: false, reason: 'no reason given; skip with needs()' };

const maximumMessageLength = 600;

/** Returns the tier that `--mode` selects, if any. */
export function tierOfRun({ vite }: Vitest): Tier | undefined {
  return isTier(vite.config.mode) ? vite.config.mode : undefined;
}

export function readOutcome(module: TestModule, vitest: Vitest): Outcome {
  const inState = (state: 'passed' | 'failed' | 'skipped'): TestCase[] => [
    ...module.children.allTests(state),
  ];
  // Vitest also calls a test skipped when a filter leaves it out, or when its `beforeAll` fails.
  const skipped = inState('skipped').filter((test) => !isInBrokenSuite(test) && isSelected(test, vitest));
  const isAllowed = (test: TestCase) => !process.env['CI'] || unmetOf(test).isOptional;
  const describeSkip = (test: TestCase) => `${nameOf(test)}: ${unmetOf(test).reason}`;
  return {
    passed: inState('passed').length,
    skips: skipped.filter(isAllowed).map((test) => `skipped: ${describeSkip(test)}`),
    failures: [
      ...skipped.filter((test) => !isAllowed(test)).map((test) => `UNEXPECTED SKIP: ${describeSkip(test)}`),
      ...inState('failed').map((test) => failureLine(nameOf(test), test.result().errors?.[0])),
      ...[module, ...module.children.allSuites()]
        .filter((suite) => suite.errors().length > 0)
        .map((suite) => failureLine(nameOf(suite), suite.errors()[0])),
    ],
  };
}

export function failureLine(name: string, error: SerializedError | undefined): string {
  const message = String(error?.message).replace(/\s+/g, ' ').slice(0, maximumMessageLength);
  const line = error?.stacks?.find(({ file }) => file.includes('.test.'))?.line;
  return `FAILED: ${name}: ${message}${line ? ` (line ${line})` : ''}`;
}

function isSelected({ fullName, tags }: TestCase, vitest: Vitest): boolean {
  const [{ testNamePattern, tagsFilter }, tier] = [vitest.config, tierOfRun(vitest)];
  // `test:full` and `test:coverage` filter out the release tier without selecting one tier.
  if (tagsFilter && (tier ? tierOf(tags) !== tier : tierOf(tags) === 'release')) return false;
  return testNamePattern?.test(fullName.replaceAll(' > ', ' ')) ?? true;
}

function nameOf(entity: TestCase | TestSuite | TestModule): string {
  return entity.type === 'module' ? entity.relativeModuleId : `${nameOf(entity.module)} > ${entity.fullName}`;
}

function unmetOf(test: TestCase): Prerequisite {
  return test.meta().unmet ?? undeclared;
}

function isInBrokenSuite({ parent }: TestCase | TestSuite): boolean {
  return parent.errors().length > 0 || (parent.type === 'suite' && isInBrokenSuite(parent));
}
