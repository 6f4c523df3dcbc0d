/** Tests `gantry plan -f`, including manifests that also contain the objects that their tasks depend on. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { podAnnotation } from '../../../api/kinds/names.ts';
import { Deployment, Job, Namespace, Queue, Task } from '../../../api/kinds/resources.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import { jobSpecOf } from '../../../controllers/workloads/kubernetes/job-of.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';
import { SchedulerCluster } from '../../scheduler/scheduler-cluster.ts';

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
  const cell = new SchedulerCluster(line.cluster);
  const allocatable = { cpu: '4', memory: '8Gi', pods: '10', 'ephemeral-storage': '10Gi' };
  await cell.createNode('n1', {
    allocatable,
    labels: { disk: 'ssd' },
    provisionsVolumes: true,
    volumeTypes: ['ephemeral'],
  });
});
afterEach(() => line.stop());

interface Answer {
  tasks: { task: string; node: string | null; displaces?: string[]; explanation?: { message: string } }[];
  kept: number;
  ended: number;
}

async function planned(manifest: string, warnings: unknown = ''): Promise<Answer> {
  const { code, out, err } = await line.gantry('plan -o json -f -', { stdin: manifest });
  expect(err).toEqual(warnings);
  const answer = JSON.parse(out) as Answer;
  expect(code).toBe(answer.tasks.some(({ node }) => node === null) ? 2 : 0);
  return answer;
}

const containers = "[{name: main, image: busybox, resources: {requests: {cpu: '1'}}}]";

test("a Pod and a Task are planned like a job's tasks, and count as unchanged once they exist", async () => {
  const manifest = `
{apiVersion: v1, kind: Pod, metadata: {name: pod}, spec: {containers: ${containers}}}
---
{apiVersion: gantry.dev/v1, kind: Task, metadata: {name: task}, spec: {containers: ${containers}, nodeSelector: {disk: tape}}}
`;
  const { tasks } = await planned(manifest);
  expect(tasks.map(({ task, node }) => [task, node])).toEqual([
    ['default/pod', 'n1'],
    ['default/task', null],
  ]);
  await line.gantry('apply -f -', { stdin: manifest });
  expect(await planned(manifest)).toEqual({ tasks: [], kept: 2, queued: 0, ended: 0 });
});

test('pod-level resources are planned, but replace no pod that an earlier version created without them', async () => {
  const deployment = (cpu: string) => `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {
    replicas: 2, selector: {matchLabels: {app: web}},
    template: {metadata: {labels: {app: web}}, spec: {resources: {limits: {cpu: '${cpu}'}}, containers: [{name: main, image: busybox}]}}}}`;
  expect((await planned(deployment('3'))).tasks.map(({ node }) => node)).toEqual(['n1', null]);
  await line.gantry('apply -f -', { stdin: deployment('3') });
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'web' };
  const workload = await client.get(Deployment, metadata);
  const spec = jobSpecOf({
    workload,
    replicas: 2,
    update: {},
    template: workload.spec.template,
    haveNetworks: false,
  }) as Job['spec'];
  const { resources, ...rest } = spec.template.spec;
  const { labels, annotations } = spec.template.metadata;
  const template = {
    metadata: { labels, annotations: { ...annotations, [podAnnotation]: JSON.stringify({ resources }) } },
    spec: rest,
  };
  await client.create(Job, {
    metadata: { ...metadata, ownerReferences: [ownerReference(workload)] },
    spec: { ...spec, template },
  });
  expect((await planned(deployment('3'))).tasks.map(({ node }) => node)).toEqual(['n1', 'n1']);
  expect((await planned(deployment('4'))).tasks.map(({ node }) => node)).toEqual(['n1', null]);
});

test('in a namespace with a queue, a Pod is planned if the queue has capacity for it', async () => {
  const { client } = line.cluster;
  await client.create(Queue, { metadata: { name: 'small' }, spec: { limit: { cpu: '1' } } });
  await client.create(Namespace, { metadata: { name: 'team', labels: { 'gantry.dev/queue': 'small' } } });
  const pod = (name: string) =>
    `{apiVersion: v1, kind: Pod, metadata: {name: ${name}, namespace: team}, spec: {containers: ${containers}}}`;
  const job = `{apiVersion: gantry.dev/v1, kind: Job, metadata: {name: j, namespace: team}, spec: {template: {spec: {containers: ${containers}}}}}`;
  for (const manifest of [pod('a'), job])
    expect((await planned(manifest)).tasks).toMatchObject([{ node: 'n1' }]);
  const { code, out } = await line.gantry('plan -o json -f -', { stdin: `${pod('a')}\n---\n${pod('b')}` });
  expect([code, JSON.parse(out)]).toMatchObject([2, { tasks: [{ task: 'team/a', node: 'n1' }], queued: 1 }]);
});

test('a job of type PerNode is planned on every node that fits', async () => {
  const cell = new SchedulerCluster(line.cluster);
  const allocatable = { cpu: '4', memory: '8Gi', pods: '10' };
  await cell.createNode('n2', { allocatable, labels: { disk: 'ssd' } });
  await cell.createNode('n3', { allocatable });
  const { tasks } = await planned(`
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: eyes}
spec: {type: PerNode, template: {spec: {nodeSelector: {disk: ssd}, containers: ${containers}}}}
`);
  expect(tasks.map(({ task, node }) => [task, node])).toEqual([
    ['default/eyes-0-0', 'n1'],
    ['default/eyes-1-0', 'n2'],
  ]);
});

test("a Deployment's plan contains only the tasks that the manifest would create", async () => {
  const manifest = (replicas: number, disk: string) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: ${replicas}
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {nodeSelector: {disk: ${disk}}, containers: ${containers}}}
`;
  const { tasks } = await planned(manifest(2, 'ssd'));
  expect(tasks.map(({ task, node }) => [task, node])).toEqual([
    ['default/web-0-0', 'n1'],
    ['default/web-1-0', 'n1'],
  ]);
  await line.gantry('apply -f -', { stdin: manifest(2, 'ssd') });
  expect((await planned(manifest(3, 'tape'))).tasks).toHaveLength(3);
});

test('a namespace, claim and priority class in the same manifest are treated as existing', async () => {
  const busy = { requests: { cpu: '4' }, priorityClassName: 'best-effort' };
  const cell = new SchedulerCluster(line.cluster);
  await cell.createTask('busy', busy);
  await line.cluster.client.commit({
    mode: 'Incremental',
    binds: [{ namespace: 'default', name: 'busy', node: 'n1' }],
  });
  const { tasks } = await planned(`
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: important}, value: 150000}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: db, namespace: shop}
spec:
  type: Service
  replicas: 1
  template:
    spec:
      priorityClassName: important
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers: ${containers}
`);
  expect(tasks).toEqual([{ task: 'shop/db-0-0', node: 'n1', displaces: ['default/busy'] }]);
});

test('a field removed from the manifest is treated as removed, as in apply', async () => {
  const manifest = `
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec:
  type: Service
  replicas: 1
  template: {spec: {nodeSelector: {disk: ssd}, containers: ${containers}}}
`;
  await line.gantry('apply -f -', { stdin: manifest });
  const { spec } = await line.cluster.client.get(Job, { namespace: 'default', name: 'web' });
  expect(spec.template.spec.nodeSelector).toEqual({ disk: 'ssd' });
  const { tasks } = await planned(manifest);
  expect(tasks).toHaveLength(1);
  const { taskDraft } = await import('../../../controllers/workloads/job/task-template.ts');
  const job = await line.cluster.client.get(Job, { namespace: 'default', name: 'web' });
  await line.cluster.client.create(
    Task,
    taskDraft(job, { type: 'create', index: 0, attempt: 0, failures: 0 }),
  );
  expect(await planned(manifest)).toMatchObject({ tasks: [], kept: 1, ended: 0 });
  expect(await planned(manifest.replace('nodeSelector: {disk: ssd}, ', ''))).toMatchObject({
    kept: 0,
    ended: 1,
  });
});

test('the plan covers one run of a cron job, and the workflow steps that have no dependencies', async () => {
  const job = `{type: Batch, completions: 2, template: {spec: {containers: ${containers}}}}`;
  const { tasks } = await planned(
    `
{apiVersion: gantry.dev/v1, kind: CronJob, metadata: {name: nightly}, spec: {schedule: '0 3 * * *', jobTemplate: {spec: ${job}}}}
---
{apiVersion: gantry.dev/v1, kind: Workflow, metadata: {name: etl}, spec: {steps: [{name: load, job: ${job}}, {name: sum, after: [load], job: ${job}}]}}
`,
    expect.stringContaining('omits these steps: sum\n'),
  );
  expect(tasks.map(({ task }) => task.replace(/nightly-\d+/, 'nightly-N')).sort()).toEqual([
    'default/etl-load-0-0',
    'default/etl-load-1-0',
    'default/nightly-N-0-0',
    'default/nightly-N-1-0',
  ]);
});

test('the plan skips a workflow step whose job already exists', async () => {
  const { metadata } = await line.cluster.client.create(Job, {
    metadata: { namespace: 'default', name: 'etl-load' },
    spec: { type: 'Batch', template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } },
  });
  expect(metadata.name).toBe('etl-load');
  const { tasks } = await planned(`
apiVersion: gantry.dev/v1
kind: Workflow
metadata: {name: etl}
spec:
  steps:
    - {name: load, job: {type: Batch, template: {spec: {containers: ${containers}}}}}
    - {name: look, job: {type: Batch, template: {spec: {containers: ${containers}}}}}
`);
  expect(tasks.map(({ task }) => task)).toEqual(['default/etl-look-0-0']);
});

test.each(['default', 'shop'])(
  'a misspelt field is rejected, as in apply, in namespace %s',
  async (namespace) => {
    const stdin = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web, namespace: ${namespace}}
spec: {replica: 3, template: {spec: {containers: ${containers}}}}
`;
    const { code, err } = await line.gantry('plan -f -', { stdin });
    expect(code).toBe(1);
    expect(err).toContain('unknown field "spec.replica"');
  },
);

test('the pods of a StatefulSet are planned with their claims, even if their names are already in use', async () => {
  const manifest = (cpu: number) => `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: main, image: busybox, resources: {requests: {cpu: ${cpu}}}}]}
`;
  const placed = async (cpu: number) =>
    (await planned(manifest(cpu))).tasks.map(({ task, node }) => [task, node]);
  expect(await placed(1)).toEqual([
    ['default/db-0', 'n1'],
    ['default/db-1', 'n1'],
  ]);
  const containers = [{ name: 'main', command: ['true'] }];
  await line.cluster.client.create(Task, {
    metadata: { namespace: 'default', name: 'db-0' },
    spec: { containers },
  });
  expect(await placed(3)).toEqual([
    ['default/db-0', 'n1'],
    ['default/db-1', null],
  ]);
});

test('a user with edit in one namespace gets validation and task counts, and a warning about placement', async () => {
  const user = { name: 'editor', groups: ['system:authenticated'] };
  await line.gantry('apply -f -', {
    stdin: `
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: editor}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: User, name: editor}]
`,
  });
  const job = (spec: string) => `
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec: {type: Service, ${spec}, template: {spec: {containers: ${containers}}}}
`;
  expect(await line.gantry('plan -f -', { user, stdin: job('replicas: 2') })).toEqual({
    code: 0,
    out: 'the manifest is valid; 2 tasks would be created, 0 left unchanged and 0 terminated\n',
    err: expect.stringMatching(
      /^warning: the plan is incomplete, because you lack permission to list nodes.* it omits task placement/,
    ),
  });
  const { out } = await line.gantry('plan -o json -f -', { user, stdin: job('replicas: 1') });
  expect(JSON.parse(out)).toEqual({
    placementPlanned: false,
    tasks: [{ task: 'default/web-0-0' }],
    kept: 0,
    ended: 0,
  });
  const misspelt = await line.gantry('plan -f -', { user, stdin: job('replica: 2') });
  expect(misspelt).toMatchObject({ code: 1, err: expect.stringContaining('replica') });
});

test('the claims of ephemeral volumes are planned with their tasks', async () => {
  const claim = '{accessModes: [ReadWriteOnce], resources: {requests: {storage: 6Gi}}}';
  const volumes = `[{name: scratch, ephemeral: {volumeClaimTemplate: {spec: ${claim}}}}]`;
  const template = `{spec: {containers: ${containers}, volumes: ${volumes}}}`;
  const { tasks } = await planned(
    `{apiVersion: gantry.dev/v1, kind: Job, metadata: {name: cache}, spec: {type: Service, replicas: 2, template: ${template}}}`,
  );
  expect(tasks.map(({ node }) => node)).toEqual(['n1', null]);
  expect(tasks[1]?.explanation?.message).toContain('insufficient ephemeral-storage for volumes');
});

const stepJob = (cpu: string): string =>
  `{template: {spec: {restartPolicy: Never, containers: [{name: main, image: busybox, resources: {requests: {cpu: '${cpu}'}}}]}}}`;
const schedule = (apiVersion: string, kind: string, spec: string): string =>
  `---\n{apiVersion: ${apiVersion}, kind: ${kind}, metadata: {name: nightly}, spec: {schedule: '0 3 * * *', ${spec}}}\n`;
const steps = (cpu: string): string => `{steps: [{name: fit, job: ${stepJob(cpu)}}]}`;
const withTemplate = schedule('gantry.dev/v1', 'CronWorkflow', 'workflowSpec: {template: train}');

test.each<[string, (cpu: string) => string]>([
  ['a Gantry CronJob', (cpu) => schedule('gantry.dev/v1', 'CronJob', `jobTemplate: {spec: ${stepJob(cpu)}}`)],
  ['a batch/v1 CronJob', (cpu) => schedule('batch/v1', 'CronJob', `jobTemplate: {spec: ${stepJob(cpu)}}`)],
  ['a CronWorkflow', (cpu) => schedule('gantry.dev/v1', 'CronWorkflow', `workflowSpec: ${steps(cpu)}`)],
  [
    'a CronWorkflow with a new template',
    (cpu) =>
      `{apiVersion: gantry.dev/v1, kind: WorkflowTemplate, metadata: {name: train}, spec: ${steps(cpu)}}\n${withTemplate}`,
  ],
])('the next run of %s is planned, and one that can never run exits with 2', async (_name, manifest) => {
  const task = expect.stringMatching(/^default\/nightly-\d+-/);
  expect((await planned(manifest('1'))).tasks).toMatchObject([{ task, node: 'n1' }]);
  expect((await planned(manifest('500'))).tasks).toMatchObject([{ task, node: null }]);
  const inNewNamespace = `{apiVersion: v1, kind: Namespace, metadata: {name: new}}\n---\n${manifest('500')}`;
  expect((await line.gantry('plan -n new -f -', { stdin: inNewNamespace })).code).toBe(2);
  await line.gantry('apply -f -', { stdin: manifest('1') });
  expect((await planned(manifest('500'))).tasks).toMatchObject([{ task, node: null }]);
});

test('a CronWorkflow whose template does not exist fails the plan', async () => {
  const { code, err } = await line.gantry('plan -f -', { stdin: withTemplate });
  expect([code, err]).toEqual([1, expect.stringMatching(/:2\b.*nightly.*"train" not found/)]);
});

test('the plan names the objects and workflow steps that it does not simulate', async () => {
  const job = stepJob('1');
  const { code, err } = await line.gantry('plan -f -', {
    stdin: `
{apiVersion: gantry.dev/v1, kind: Workflow, metadata: {name: run}, spec: {steps: [{name: a, job: ${job}}, {name: b, after: [a], job: ${job}}], onExit: [{name: c, job: ${job}}]}}
---
{apiVersion: gantry.dev/v1, kind: FleetDeployment, metadata: {name: shop}, spec: {}}
---
{apiVersion: gantry.dev/v1, kind: Backfill, metadata: {name: march}, spec: {}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}
`,
  });
  expect(code).toBe(0);
  expect(err).toContain('the plan does not simulate the effect of fleetdeployment/shop, backfill/march\n');
  expect(err).toContain('that workflow/run starts at once, and omits these steps: b, c\n');
});
