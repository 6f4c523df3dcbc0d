/**
 * Starts the slowest test files first. Vitest orders files by size, so these could otherwise start last and
 * run alone for minutes.
 */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** In the order in which they start. Files that mostly compute alternate with files that mostly wait. */
const longest = [
  'test/e2e/smoke.test.ts',
  'test/e2e/systemd.test.ts',
  'test/controllers/kubernetes/same-as-kubernetes.test.ts',
  'test/e2e/manifests.test.ts',
  'test/e2e/package.test.ts',
  'test/e2e/nodeagent/drivers.test.ts',
  'test/docs/tutorial.test.ts',
  'test/e2e/survival.test.ts',
  'test/e2e/exec.test.ts',
  'test/e2e/network.test.ts',
  'test/e2e/several-servers.test.ts',
  'test/api/server/kubectl-matrix.test.ts',
  'test/e2e/several-machines.test.ts',
  'test/e2e/upgrade.test.ts',
  'test/e2e/nodeagent/crash-points.test.ts',
  'test/e2e/reservations.test.ts',
  'test/e2e/scaling.test.ts',
  'test/e2e/overcommit.test.ts',
];

function rankOf({ moduleId }: TestSpecification): number {
  const index = longest.findIndex((path) => moduleId.endsWith(path));
  return index < 0 ? longest.length : index;
}

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort((left, right) => rankOf(left) - rankOf(right));
  }
}
