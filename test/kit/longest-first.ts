/** Vitest takes large files for long ones. These are short and take minutes: begun last, each would keep one core busy and the others idle. */
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const longest = [
  'test/api/server/kubectl-matrix.test.ts',
  'test/controllers/kubernetes/same-as-kubernetes.test.ts',
  'test/e2e/systemd.test.ts',
  'test/e2e/smoke.test.ts',
];

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): boolean =>
      longest.some((path) => moduleId.endsWith(path));
    const sorted = await super.sort(files);
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))];
  }
}
