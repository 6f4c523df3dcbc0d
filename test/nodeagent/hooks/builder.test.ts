import { expect, it } from 'vitest';
import type { TaskSpec } from '../../../api/kinds/tasks/task.ts';
import { builderHook } from '../../../nodeagent/hooks/builder.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { containerSecurity } from '../../../nodeagent/task/container-security.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

interface Changes {
  task?: Partial<TaskSpec>;
  container?: object;
  node?: object;
  spec?: object;
}

async function prepare(changes: Changes) {
  const container = { command: ['gantry-build'], securityContext: {}, ...changes.container };
  const start = {
    node: { name: 'n1', userNamespaces: {}, ...changes.node },
    record: record(task({ spec: { hostUsers: false, hostNetwork: false, ...changes.task } })),
    container,
    spec: { security: containerSecurity({}, container), ...changes.spec },
    tasks: () => [],
  } as unknown as Start;
  return { refusal: await builderHook(start), ...start.spec };
}

it('a builder may nest containers, in a user namespace', async () => {
  expect(await prepare({})).toMatchObject({
    refusal: undefined,
    userRange: { base: expect.any(Number) },
    security: { masked: false, nestsContainers: true },
  });
});

it.each([{ image: 'shop' }, { command: ['sh'] }])('a container with %j is no builder', async (container) => {
  expect(await prepare({ container })).toMatchObject({ refusal: undefined, security: { masked: true } });
});

it.each<[Changes, string]>([
  [{ task: { hostUsers: undefined } }, 'does not set hostUsers'],
  [{ task: { hostNetwork: true } }, 'does not set hostUsers and hostNetwork'],
  [{ node: { userNamespaces: { problem: 'old kernel' } } }, 'old kernel'],
  [{ node: { userNamespaces: undefined } }, 'has no user namespaces'],
  [{ container: { securityContext: { capabilities: { add: ['SYS_ADMIN'] } } } }, 'CAP_SYS_ADMIN'],
  [{ spec: { processesOf: 7 } }, 'shares its processes'],
  [{ spec: { handler: { name: 'runsc' } } }, 'sandbox'],
])('a builder with %j fails', async (changes, problem) => {
  expect(await prepare(changes)).toMatchObject({
    refusal: { message: expect.stringContaining(problem), isFinal: true },
    security: { masked: true },
  });
});

it("a builder of a rootless node stays in the node's user namespace, and never gets CAP_SYS_ADMIN there", async () => {
  const node = { isRootless: true, userNamespaces: { problem: 'too few IDs' } };
  const { refusal, userRange, security } = await prepare({ node });
  expect([refusal, userRange, security?.nestsContainers]).toEqual([undefined, undefined, true]);
  const container = { securityContext: { capabilities: { add: ['SYS_ADMIN'] } } };
  expect((await prepare({ node, container })).refusal?.message).toContain('CAP_SYS_ADMIN');
});
