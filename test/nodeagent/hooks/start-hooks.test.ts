/** Tests the start hooks that reject an unworkable container configuration with a reason. */
import { describe, expect, it } from 'vitest';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { limitsHook } from '../../../nodeagent/hooks/limits.ts';
import { volumesHook } from '../../../nodeagent/hooks/volumes.ts';
import { container, record } from '../../kit/nodeagent-objects.ts';

const node = { memoryBytes: 2 ** 30, cgroups: {} };

describe('a memory limit', () => {
  it('that is too low to start a container is reported', async () => {
    const start = {
      container: container({ resources: { limits: { memory: '100m' } } }),
      node,
      record: record(),
      spec: {},
    } as unknown as Start;
    expect(await limitsHook(start)).toEqual({
      reason: 'ContainerCannotRun',
      message: expect.stringContaining('the memory limit 100m equals 1 bytes'),
    });
  });
});

describe('subPathExpr', () => {
  async function mounted(subPathExpr: string) {
    const given: unknown[] = [];
    const refusal = await volumesHook({
      container: container({
        volumeMounts: [{ name: 'v', mountPath: '/v', readOnly: false, subPathExpr }],
      }),
      node,
      record: record(),
      containerRecord: record().containers[0],
      cid: 'c',
      tasks: () => [],
      spec: { env: ['POD=web-0', 'UP=..'] },
      volumes: {
        mounts: { mount: () => true },
        mountedBy: () => [],
        mount: async (_cid: string, mounts: unknown[]) => {
          given.push(...mounts);
          return [];
        },
      },
    } as unknown as Start);
    return refusal ? `${refusal.reason}: ${refusal.message}` : given;
  }

  it('expands variables', async () => {
    expect(await mounted('logs/$(POD)')).toEqual([
      { name: 'v', mountPath: '/v', readOnly: false, subPath: 'logs/web-0' },
    ]);
  });

  it('is rejected if a variable is undefined or the path leaves the volume', async () => {
    expect(await mounted('$(NODE)/x')).toMatch(
      /^CreateContainerConfigError: .*the container has no environment variable NODE/,
    );
    expect(await mounted('$(UP)/x')).toContain('must be a relative path without ..');
  });
});
