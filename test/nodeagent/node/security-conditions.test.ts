import { describe, expect, it } from 'vitest';
import type { TaskSpec } from '../../../api/kinds/tasks/task.ts';
import { securityConditions } from '../../../nodeagent/node/security-conditions.ts';
import { freeUserBase, usesUserNamespace } from '../../../nodeagent/task/user-range.ts';
import { container } from '../../kit/nodeagent-objects.ts';

describe('the conditions of a node', () => {
  it.each([
    ['runc://1.1.5', 'True'],
    ['runc://1.2.7', 'True'],
    ['runc://1.2.8', 'False'],
    ['runc://1.3.2', 'True'],
    ['runc://1.3.3', 'False'],
    ['runc://1.4.0', 'False'],
    ['plain', 'Unknown'],
  ])('report whether %s has known vulnerabilities', (runtimeVersion, status) => {
    const conditions = securityConditions({ runtimeVersion, userNamespaceProblem: undefined });
    expect(conditions).toContainEqual(expect.objectContaining({ type: 'RuntimeVulnerable', status }));
  });

  it('explain why user namespaces are unavailable', () => {
    const [users] = securityConditions({ runtimeVersion: '', userNamespaceProblem: 'no perl' });
    expect(users).toMatchObject({ status: 'False', message: expect.stringContaining('no perl') });
  });
});

describe('the user IDs of a task', () => {
  it("are in a range that is unique on the node and above the node's own IDs", () => {
    const taken = new Set<number>();
    for (let task = 0; task < 500; task++) taken.add(freeUserBase(`uid-${task}`, taken));
    expect(taken.size).toBe(500);
    expect(Math.min(...taken)).toBeGreaterThanOrEqual(1_048_576);
    expect(Math.max(...taken) + 65_535).toBeLessThan(2 ** 32 - 1);
  });

  const wants = (spec: Partial<TaskSpec>, changes = {}, uid = 0): boolean =>
    usesUserNamespace({ containers: [container()], ...spec } as TaskSpec, container(changes), {
      root: { from: 'image', rootfs: '/img', digest: 'sha256:0' },
      user: { uid, gid: 0 },
    });

  it('are in a user namespace by default, unless the task needs host access', () => {
    expect(wants({})).toBe(true);
    expect(wants({ hostUsers: true })).toBe(false);
    expect(wants({ hostNetwork: false })).toBe(true);
    expect(wants({}, { securityContext: { privileged: true } })).toBe(false);
    expect(wants({}, {}, 100_000)).toBe(false);
    expect(wants({ securityContext: { fsGroup: 1_000_620_000 } })).toBe(false);
    const low = container({ ports: [{ containerPort: 80, hostPort: 8080, protocol: 'TCP' }] });
    expect(wants({ containers: [low] })).toBe(false);
    expect(wants({ containers: [low], hostUsers: false })).toBe(true);
    expect(wants({ containers: [low], hostNetwork: false })).toBe(true);
  });

  it("are the node's if the container needs the node's processes, mounts or capabilities", () => {
    const volumes = [{ name: 'v', hostPath: { path: '/proc' } }];
    const mounting = { volumeMounts: [{ name: 'v', mountPath: '/v' }] };
    const adding = (name: string) => ({ securityContext: { capabilities: { add: [name] } } });
    expect(wants({ hostPID: true })).toBe(false);
    expect(wants({ volumes }, mounting)).toBe(false);
    expect(wants({ volumes })).toBe(true);
    expect(wants({ volumes, hostUsers: false }, mounting)).toBe(true);
    expect(wants({ hostNetwork: true }, adding('NET_RAW'))).toBe(false);
    expect(wants({ hostNetwork: false }, adding('NET_RAW'))).toBe(true);
    expect(wants({ hostNetwork: false }, adding('SYS_TIME'))).toBe(false);
    expect(wants({}, adding('NET_BIND_SERVICE'))).toBe(true);
  });
});
