/** Tests the CPU and memory limits of real containers. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

/** Returns the CPU time of the container's cgroup in seconds, from cpuacct (v1) or cpu.stat (v2). */
function cpuSeconds(pid: number): number {
  const lines = readFileSync(`/proc/${pid}/cgroup`, 'utf8')
    .trim()
    .split('\n')
    .map((line) => line.split(':'));
  const v1 = lines.find(([, controllers = '']) => controllers.split(',').includes('cpuacct'));
  if (v1) return Number(readFileSync(`/sys/fs/cgroup/cpuacct${v1[2]}/cpuacct.usage`, 'utf8')) / 1e9;
  const unified = lines.find(([id]) => id === '0')?.[2] ?? '';
  const usage = /usage_usec (\d+)/.exec(readFileSync(`/sys/fs/cgroup${unified}/cpu.stat`, 'utf8'))?.[1];
  return Number(usage) / 1e6;
}

async function measuredCores(pid: number): Promise<number> {
  const [usedBefore, startMs] = [cpuSeconds(pid), systemClock.monotonicMs()];
  await sleep(systemClock, 2000);
  return (cpuSeconds(pid) - usedBefore) / ((systemClock.monotonicMs() - startMs) / 1000);
}

const waitFor = (file: string): string => `until [ -e /shared/${file} ]; do sleep 0.1; done`;
const allocate = 'dd if=/dev/zero of=/dev/null bs=40M count=1';

/** Each container needs 40 MiB of the 64 that they share. The eater gets them until the holder has taken its own. */
const sharingPod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'sharing' },
  spec: {
    restartPolicy: 'Never',
    resources: { limits: { cpu: '1', memory: '64Mi' } },
    volumes: [{ name: 'shared', emptyDir: { medium: 'Memory' } }],
    containers: Object.entries({
      eater: `${allocate} && echo "alone within $LIMIT" && touch /shared/alone; ${waitFor('full')}; exec ${allocate}`,
      holder: `${waitFor('alone')}; head -c 41943040 /dev/zero >/shared/data; touch /shared/full; ${waitFor('end')}; exit 137`,
    }).map(([name, script]) => ({
      name,
      image: 'busybox',
      imagePullPolicy: 'Never',
      command: ['sh', '-c', script],
      env: [
        { name: 'LIMIT', valueFrom: { resourceFieldRef: { resource: 'limits.memory', divisor: '1Mi' } } },
      ],
      volumeMounts: [{ name: 'shared', mountPath: '/shared' }],
    })),
  },
};

export function limitsSuite(cluster: LocalCluster): void {
  it("make the containers of a Pod share the Pod's memory limit", async () => {
    const output = async (...args: string[]): Promise<string> => (await cluster.succeed(...args)).stdout;
    const endOf = (container: string) =>
      eventually(`the ${container} has ended`, async () => {
        const { status } = await cluster.json<Task>('get', 'task', 'sharing');
        return status.containerStatuses?.find(({ name }) => name === container)?.state.terminated;
      });
    const applied = await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(sharingPod) });
    expect([applied.exitCode, applied.stderr]).toEqual([0, '']);
    expect(await endOf('eater')).toMatchObject({ reason: 'OOMKilled', exitCode: 137 });
    expect(await output('logs', 'task/sharing', '-c', 'eater')).toContain('alone within 64');
    expect(await output('describe', 'task', 'sharing')).toMatch(/Shared resources:\s+Requests:.*64Mi/);
    // The holder still runs, and uses about two thirds of both the request and the limit.
    await eventuallyPasses(async () =>
      expect(await output('top', 'task', 'sharing')).toMatch(/Mi +(6\d)% +\1%/),
    );
    // The exec may end with the container. Code 137 alone must not count as a kill for lack of memory.
    await cluster.gantry(['exec', 'sharing', '-c', 'holder', '--', 'touch', '/shared/end']);
    expect(await endOf('holder')).toMatchObject({ reason: 'Error', exitCode: 137 });
    await output('delete', 'pod', 'sharing');
  });

  it('kill a task that exceeds its memory limit, with OOMKilled and exit code 137', async () => {
    await cluster.succeed('apply', '-f', 'manifests/03-limits.yaml');
    const task = await eventually('the eater is over', async () => {
      const found = await cluster.json<Task>('get', 'task', 'eater-0-0');
      return found.status.phase === 'Failed' && found;
    });
    const terminated = task.status.containerStatuses?.[0]?.state.terminated;
    expect(terminated).toMatchObject({ reason: 'OOMKilled', exitCode: 137 });
    expect((await cluster.succeed('get', 'task', 'eater-0-0', '--no-headers')).stdout).toContain('OOMKilled');
  });

  it('throttle a busy task to 0.30 ± 0.03 cores', async () => {
    const task = await eventually('the busy task runs', async () => {
      const found = await cluster.json<Task>('get', 'task', 'throttled-0-0');
      return found.status.phase === 'Running' && found;
    });
    const pid = task.status.containerStatuses?.[0]?.pid as number;
    const cores = await eventually('a measurement within bounds', async () => {
      const measured = await measuredCores(pid);
      return Math.abs(measured - 0.3) <= 0.03 && measured;
    });
    expect(cores).toBeCloseTo(0.3, 1);
  });

  it('work for fifty tasks on three nodes, which leave nothing behind after deletion', {
    tags: ['release'],
  }, async () => {
    await cluster.succeed('delete', 'job', 'throttled', 'eater');
    await cluster.up('--nodes', '3');
    const many = JSON.stringify({
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name: 'many' },
      spec: {
        type: 'Service',
        replicas: 50,
        template: {
          spec: {
            terminationGracePeriodSeconds: 1,
            containers: [
              {
                name: 'main',
                command: ['sleep', '1000'],
                resources: { requests: { cpu: '10m', memory: '4Mi' } },
              },
            ],
          },
        },
      },
    });
    await cluster.gantry(['apply', '-f', '-'], { input: many });
    await cluster.succeed('wait', 'job/many', '--for=jsonpath={.status.readyReplicas}=50', '--timeout=180s');
    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    expect(new Set(items.map(({ spec }) => spec.nodeName)).size).toBe(3);
    const directories = items.map(({ metadata }) => metadata.uid as string);
    await cluster.succeed('delete', 'job', 'many');
    await eventually(
      'no task is left',
      async () => (await cluster.json<{ items: Task[] }>('get', 'tasks')).items.length === 0,
    );
    const left = await eventually('no container is left', () => {
      const traces = cluster
        .traces()
        .filter((line) => directories.some((uid) => line.includes(uid)) || line.includes('conmon'));
      return traces.length === 0 && { traces };
    });
    expect(left.traces).toEqual([]);
  });
}
