import { expect, it } from 'vitest';
import { crunProblem } from '../../../nodeagent/runtime/oci/crun-problem.ts';
import { engineVariables } from '../../../operations/build/build-tools.ts';

it("the system's buildah gets runc where crun cannot work, unless the user has chosen a runtime", () => {
  const runtimeOf = (env: Record<string, string>) =>
    ({ ...env, ...engineVariables(undefined, env, { isRoot: true }) })['BUILDAH_RUNTIME'];
  expect(runtimeOf({})).toBe(crunProblem() ? 'runc' : undefined);
  expect(runtimeOf({ BUILDAH_RUNTIME: 'youki' })).toBe('youki');
});
