/** Tests distributed jobs against the real API server: validation, the members' specs, and `gantry why`. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Namespace, Queue, type Task } from '../../../../api/kinds/resources.ts';
import { diagnosisText } from '../../../../cli/why/diagnosis-text.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { diagnoseInDetail } from '../../../../operations/why/diagnose.ts';
import { eventually, eventuallyPasses } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const main = { name: 'main', command: ['work'], args: ['hard'], env: [{ name: 'ROLE', value: 'worker' }] };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});
afterEach(() => plane.stop());

function create(spec: object, taskSpec: object = {}, namespace = 'default'): Promise<Job> {
  const template = { spec: { containers: [main], ...taskSpec } };
  const whole = { completions: 2, distributed: {}, template, ...spec };
  return plane.client.create(Job, { metadata: { namespace, name: 'j' }, spec: whole as never });
}

function members(namespace?: string): Promise<Task[]> {
  plane.startControllers();
  return eventually('the members exist', async () => {
    const tasks = await plane.tasks(namespace);
    return tasks.length === 2 && tasks;
  });
}

test('fields that contradict a distributed job are refused with their path', async () => {
  const port = { name: 'gantry-leader', containerPort: 1 };
  const cases: [string, object, object?][] = [
    ['spec.distributed', { type: 'Service', completions: undefined }],
    ['spec.completions', { completions: 501 }],
    ['spec.completions', { completions: 0 }],
    ['spec.parallelism', { parallelism: 1 }],
    ['spec.gang.minMember', { gang: { minMember: 1 } }],
    ['spec.completionMode', { completionMode: 'NonIndexed' }],
    ['spec.distributed.completeWhen', { distributed: { launcher: 'OpenMPI', completeWhen: 'All' } }],
    ['spec.distributed.leader.env[0].name', { distributed: { leader: { env: [{ name: 'A=B' }] } } }],
    ['spec.distributed.leader.command', { distributed: { leader: { command: [] } } }],
    ['spec.template.spec.restartPolicy', {}, { restartPolicy: 'OnFailure' }],
    ['spec.template.spec.containers[0].ports[0].name', {}, { containers: [{ ...main, ports: [port] }] }],
  ];
  for (const [field, spec, taskSpec] of cases) await expect(create(spec, taskSpec)).rejects.toThrow(field);
  const job = await create({ completionMode: 'Indexed' });
  for (const change of [{ completions: 3 }, { distributed: { onePerNode: true } }])
    await expect(plane.client.update(Job, { ...job, spec: { ...job.spec, ...change } })).rejects.toThrow(
      'immutable',
    );
});

test('the members form a gang, and only the leader gets its overrides, a port and outputs', async () => {
  const leader = { command: ['lead'], env: [{ name: 'ROLE', value: 'leader' }] };
  const containers = [
    {
      ...main,
      resources: { requests: { 'gantry.dev/gpu-milli': '2000' }, limits: { 'gantry.dev/gpu-milli': '2000' } },
    },
  ];
  await create({ distributed: { leader, onePerNode: true }, outputs: [{ name: 'loss' }] }, { containers });
  const [first, second] = (await members()).map(({ spec }) => spec);
  expect(first?.containers[0]).toMatchObject({ ...leader, ports: [{ name: 'gantry-leader', hostPort: 0 }] });
  expect(first?.containers[0]?.args ?? []).toEqual([]);
  expect(second).toMatchObject({
    containers: [main],
    hostname: 'j-1',
    gang: { minMember: 2 },
    distributed: { members: 2, processesPerMember: 2 },
  });
  expect([first?.outputs?.length, second?.outputs, second?.containers[0]?.ports]).toEqual([
    1,
    undefined,
    undefined,
  ]);
  expect(second?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution).toEqual([
    { labelSelector: { matchLabels: { 'gantry.dev/job': 'j' } }, topologyKey: 'kubernetes.io/hostname' },
  ]);
});

test("in a namespace that forbids the host network, the leader's port is not published on the node", async () => {
  const labels = { 'gantry.dev/host-network': 'forbid' };
  await plane.client.create(Namespace, { metadata: { name: 'strict', labels } });
  await create({}, {}, 'strict');
  const [leader] = await members('strict');
  expect(leader?.spec.containers[0]?.ports).toEqual([
    { name: 'gantry-leader', containerPort: 29_500, protocol: 'TCP' },
  ]);
});

test('a queue admits all members or none', async () => {
  await plane.client.create(Queue, { metadata: { name: 'q' }, spec: { limit: { pods: '1' } } });
  await create({ queue: 'q' });
  plane.startControllers();
  await eventuallyPasses(async () => {
    const { status } = await plane.client.get(Job, { namespace: 'default', name: 'j' });
    expect(status).toMatchObject({ phase: 'Queued', admission: { tasks: 0 } });
  });
});

test('why names the member that caused the last restart', async () => {
  await create({});
  await members();
  await plane.report(['j-0-0', 'j-1-0'], 'Running');
  await plane.report(['j-1-0'], 'Failed');
  const request = { client: plane.client, clock, namespace: 'default' };
  await eventuallyPasses(async () => {
    const { diagnosis, details } = await diagnoseInDetail({ kind: 'Job', name: 'j', text: 'j' }, request);
    const text = diagnosisText(diagnosis, details, clock.now());
    expect(text).toContain('job default/j is waiting for its old members to terminate (1 left)');
    expect(text).toContain('ago: member 1 (task j-1-0 on node n1) failed');
  });
  await plane.end('j-0-0');
  await eventuallyPasses(async () => expect(await plane.taskNames()).toEqual(['j-0-1', 'j-1-0', 'j-1-1']));
});
