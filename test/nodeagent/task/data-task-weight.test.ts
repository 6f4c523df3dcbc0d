import { expect, it } from 'vitest';
import { dataTaskLimits } from '../../../nodeagent/task/data-task-weight.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';

const node = { memoryBytes: 2 ** 30, claims: { pathOf: async (name: string) => `/disks/${name}` } };

function recordOf(metadata: object, spec: object, state = 'running'): TaskRecord {
  const task = { metadata, spec: { containers: [{ name: 'main', resources: {} }], ...spec } };
  return { task, containers: [{ life: { state, cid: 'c' } }] } as unknown as TaskRecord;
}

const requesting = (cpu: string): object => ({
  containers: [{ name: 'main', resources: { requests: { cpu } } }],
});
const local = { claimPaths: { data: '/disks/pv' } };
const neighbor = recordOf({}, { claimPaths: { data: '/disks/other' }, ...requesting('125m') });

it.each([
  ['a database without a request', 'move', [recordOf({}, local)], 2],
  ['a database with a request', 'backup', [recordOf({}, { ...local, ...requesting('500m') }), neighbor], 512],
  ['a large database', 'move', [recordOf({}, { ...local, ...requesting('8') })], 1024],
  [
    'a user of its network volume',
    'backup',
    [recordOf({}, { claimVolumes: { data: { volumeName: 'pv' } } })],
    2,
  ],
  ['a database that has stopped for it', 'move', [recordOf({}, local, 'ended'), neighbor], 1024],
  ['the users of other volumes only', 'backup', [neighbor, recordOf({}, {})], 128],
])('beside %s, a data task for a %s gets a fitting CPU weight', async (_case, purpose, others, cpuShares) => {
  const metadata = { namespace: 'kube-system', labels: { 'gantry.dev/data-task': purpose } };
  const copy = recordOf(metadata, { volumes: [{ name: 'data', persistentVolume: { name: 'pv' } }] });
  expect(await dataTaskLimits(node, copy, [copy, ...others])).toMatchObject({ cpuShares });
});
