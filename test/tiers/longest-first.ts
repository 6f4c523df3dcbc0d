/**
 * Orders the test files: those that failed in the last run, and then the others by their recorded duration. Vitest
 * orders files by size, so a slow one could otherwise start last and run alone for minutes.
 */
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { tierOfRun } from './outcome.ts';
import { ResultLog, readDurations } from './results.ts';

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root } = this.ctx.config;
    const tier = tierOfRun(this.ctx) ?? 'ci';
    const [results, durations] = [new ResultLog(root).latest(tier), readDurations()[tier]];
    const urgency = ({ moduleId }: TestSpecification): number => {
      const path = relative(root, moduleId);
      const result = results.get(path);
      return result?.failures.length ? Number.MAX_SAFE_INTEGER : (result?.seconds ?? durations[path] ?? 0);
    };
    // Vitest replaces a worker whenever the next file belongs to another project, and the new worker loads all
    // modules again. In the other tiers, that is rare or cheap beside the tests.
    const group = ({ project }: TestSpecification): number => Number(tier === 'ci' && project.name !== 'e2e');
    return (await super.sort(files)).sort(
      (left, right) => group(left) - group(right) || urgency(right) - urgency(left),
    );
  }
}
