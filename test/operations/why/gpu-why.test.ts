/** Tests what `gantry why` says about the GPUs that a pending task requests and selects. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { gpuLabels, nvidiaGpu } from '../../../api/kinds/nodes/gpus.ts';
import { Node, Task } from '../../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const { client } = line.cluster;
  const failed = { type: 'GPUsHealthy', status: 'False', message: 'GPU 0 (GPU-a) requires a reset' };
  for (const [name, product, memory, healthy] of [
    ['n1', 'Tesla-T4', '15360', '1'],
    ['n2', 'Tesla-T4', '15360', '1'],
    ['n3', 'NVIDIA-L4', '23034', '0'],
  ] as const) {
    const labels = { [gpuLabels.product]: product, [gpuLabels.memory]: memory };
    await client.create(Node, { metadata: { name, labels } });
    const status = {
      capacity: { pods: '10', [nvidiaGpu]: '1' },
      allocatable: { cpu: '8', memory: '16Gi', pods: '10', [nvidiaGpu]: healthy },
      conditions: [{ type: 'Ready', status: 'True' }, ...(healthy === '0' ? [failed] : [])],
    };
    await client.patch(Node, { name }, { type: 'merge', body: { status } }, { subresource: 'status' });
  }
});
afterAll(() => line.stop());

async function why(name: string, placement: object, resource: string = nvidiaGpu): Promise<string> {
  const containers = [{ name: 'main', command: ['true'], resources: { limits: { [resource]: '1' } } }];
  const task = { metadata: { namespace: 'default', name }, spec: { containers, ...placement } };
  await line.cluster.client.create(Task, task);
  return (await line.gantry(`why task/${name}`)).out;
}

it('a model that no node has is compared with those that exist', async () => {
  expect(await why('model', { nodeSelector: { [gpuLabels.product]: 'T4' } })).toContain(`
GPU MODEL   MEMORY      RESOURCE         NODES   HEALTHY   SELECTED
NVIDIA-L4   23034 MiB   nvidia.com/gpu   1       0 of 1    no
Tesla-T4    15360 MiB   nvidia.com/gpu   2       2 of 2    no
  no node matches nvidia.com/gpu.product In T4; nodes have NVIDIA-L4, Tesla-T4
`);
  expect(JSON.parse((await line.gantry('why task/model -o json')).out).gpus.models).toHaveLength(2);
});

it('a task whose only matching GPU is unhealthy is told so', async () => {
  const matchExpressions = [{ key: gpuLabels.memory, operator: 'Gt', values: ['20000'] }];
  const required = { nodeSelectorTerms: [{ matchExpressions }] };
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } };
  expect(await why('memory', { affinity })).toMatch(
    /0 of 1 +yes\n.* no\n {2}node n3: GPU 0 \(GPU-a\) requires a reset/,
  );
});

it('a request for a share is told that the nodes offer whole GPUs', async () => {
  expect(await why('share', {}, 'gantry.dev/gpu-milli')).toContain(
    "no node offers gantry.dev/gpu-milli; the cluster's GPUs are nvidia.com/gpu",
  );
});

it('a task without GPUs gets no list of them', async () => {
  expect(await why('other', {}, 'example.com/license')).toMatch(/^(?![\s\S]*GPU).*Unschedulable/s);
});
