/** What the tests of gVisor and of virtual machines share. */
import { expect } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import type { LocalCluster } from './local-cluster.ts';

export const untilStopped = 'trap "exit 0" TERM; sleep 9999 & wait';

export const shell = (name: string, script: string, fields: object = {}) => ({
  name,
  image: 'busybox',
  imagePullPolicy: 'Never',
  command: ['sh', '-c', script],
  ...fields,
});

export function sandboxSteps(cluster: LocalCluster) {
  return {
    async apply(kind: string, name: string, fields: object, apiVersion = 'v1'): Promise<void> {
      const input = JSON.stringify({
        apiVersion,
        kind,
        metadata: { name, labels: { app: name } },
        ...fields,
      });
      const { exitCode, stderr } = await cluster.gantry(['apply', '-f', '-'], { input });
      expect(exitCode, stderr).toBe(0);
    },
    output: async (...args: string[]): Promise<string> => (await cluster.succeed(...args)).stdout,
    expectContainers: (name: string, containers: object[]): Promise<void> =>
      eventuallyPasses(async () => {
        const { status } = await cluster.json<Task>('get', 'task', name);
        expect(status.containerStatuses, JSON.stringify(status)).toMatchObject(containers);
      }),
  };
}
