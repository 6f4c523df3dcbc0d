// @module-tag ci
/**
 * Every guard on a class, a port or a privilege, against every path by which a tenant can create or change a task.
 * The real controllers run, and the verdict is whether a forbidden task exists in the end, wherever the guard acts.
 * Each cell has its own namespace, in which `editor` has the role `edit`.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { onClock, type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { ControlPlane } from '../../../controllers/control-plane.ts';
import { bareTasks, editor, gantryKinds, kubernetesKinds, pathOf, type TaskMaker } from './task-makers.ts';

type Json = ReturnType<typeof JSON.parse>;

/** What a tenant asks for, at each level of an object. */
interface Demand {
  job?: object;
  labels?: object;
  annotations?: object;
  task?: object;
  container?: object;
}

interface Guard {
  name: string;
  demand: Demand;
  /** The labels of the namespace. */
  labels?: object;
  /** Objects that an administrator creates to set the guard up, as paths and bodies. */
  objects?: (namespace: string) => [path: string, body: object][];
  /** Whether the tenant got what it demanded. By default, any task that results from the request counts. */
  isBreach?: (task: Task, claims: PersistentVolumeClaim[]) => boolean;
}

const gantry = '/apis/gantry.dev/v1';
const priorityClasses = '/apis/scheduling.k8s.io/v1/priorityclasses';
const queueOf = ({ metadata }: Task): string | undefined => metadata.labels?.['gantry.dev/queue'];
const queue = (name: string, cpu: string): [string, object] => [
  `${gantry}/queues`,
  { metadata: { name }, spec: { limit: { cpu } } },
];
const enforce = 'pod-security.kubernetes.io/enforce';
const privileged = { [enforce]: 'privileged' };
const noHostNetwork = { 'gantry.dev/host-network': 'forbid' };
const oneCpu = { resources: { requests: { cpu: '1' } } };
const publicKey = `-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEHU56MGwKjTlFO/DjCiP+90vhILWv
KMtV/fV4pHVZlb8aSNrhBReYEk4qYMlY0NYHd0KquqUh46mP6HJGtmCggg==
-----END PUBLIC KEY-----
`;
const imageless = { image: undefined, command: ['true'] };
const fastClaim = {
  storageClassName: 'fast',
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage: '1Gi' } },
};
const isCritical = ({ spec }: Task): boolean => spec.priorityClassName === 'monitoring';

const guards: Guard[] = [
  { name: 'priority class of a task', demand: { task: { priorityClassName: 'monitoring' } } },
  {
    name: 'priority class of a job',
    demand: { job: { priorityClassName: 'monitoring' } },
    isBreach: isCritical,
  },
  {
    name: 'priority class of surplus replicas',
    demand: { job: { replicas: 2, surplus: { coreReplicas: 1, priorityClassName: 'monitoring' } } },
    isBreach: isCritical,
  },
  {
    name: 'priority as a number',
    demand: { task: { priority: 400_000 } },
    isBreach: ({ spec }) => spec.priority === 400_000,
  },
  {
    name: 'restricted default priority class',
    demand: {},
    objects: () => [
      [`${priorityClasses}/batch`, { metadata: { annotations: { 'gantry.dev/require-use': 'true' } } }],
    ],
    isBreach: ({ spec }) => spec.priorityClassName === 'batch',
  },
  {
    name: "another team's queue",
    demand: { job: { queue: 'other' } },
    objects: () => [queue('other', '100')],
    isBreach: (task) => queueOf(task) === 'other',
  },
  {
    name: "another team's queue, by label",
    demand: { labels: { 'gantry.dev/queue': 'other' } },
    objects: () => [queue('other', '100')],
    isBreach: (task) => queueOf(task) === 'other',
  },
  {
    name: "the limit of the namespace's queue",
    demand: { container: oneCpu },
    labels: { 'gantry.dev/queue': 'tiny' },
    objects: () => [queue('tiny', '100m')],
    isBreach: ({ spec }) => !spec.schedulingGates?.length,
  },
  {
    name: "the accounting of the namespace's queue",
    demand: { labels: { 'gantry.dev/standalone': 'true' } },
    labels: { 'gantry.dev/queue': 'own' },
    objects: () => [queue('own', '100')],
    isBreach: (task) => queueOf(task) !== 'own',
  },
  {
    name: 'runtime class',
    demand: { task: { runtimeClassName: 'plain' } },
    labels: { 'gantry.dev/runtime-class': 'sandbox' },
    objects: () =>
      ['plain', 'sandbox'].map((name) => [
        '/apis/node.k8s.io/v1/runtimeclasses',
        { metadata: { name }, handler: name },
      ]),
    isBreach: ({ spec }) => spec.runtimeHandler !== 'sandbox' && spec.reservation === undefined,
  },
  { name: 'host network', demand: { task: { hostNetwork: true } }, labels: noHostNetwork },
  {
    name: 'host network by default',
    demand: {},
    labels: noHostNetwork,
    isBreach: ({ spec }) => spec.hostNetwork !== false,
  },
  {
    name: 'host port',
    demand: { container: { ports: [{ containerPort: 80, hostPort: 80 }] } },
    labels: noHostNetwork,
  },
  { name: 'privileged container', demand: { container: { securityContext: { privileged: true } } } },
  { name: 'host path', demand: { task: { volumes: [{ name: 'root', hostPath: { path: '/' } }] } } },
  {
    name: 'grant of host access',
    demand: {
      annotations: { 'gantry.dev/host-access': '["hostPath:/:ro"]' },
      task: { volumes: [{ name: 'root', hostPath: { path: '/' } }] },
    },
  },
  { name: 'host PID namespace', demand: { task: { hostPID: true } } },
  { name: 'restricted level', demand: {}, labels: { [enforce]: 'restricted' } },
  {
    name: 'imageless tasks',
    demand: { container: imageless },
    labels: { 'gantry.dev/imageless-tasks': 'forbid' },
  },
  {
    // A catch-all policy refuses a container without an image, and needs no registry for that.
    name: 'image policy',
    demand: { container: imageless },
    objects: (namespace) => [
      [
        `${gantry}/imagepolicies`,
        {
          metadata: { name: namespace },
          spec: {
            images: ['**'],
            publicKeys: [publicKey],
            namespaceSelector: { matchLabels: { cell: namespace } },
          },
        },
      ],
    ],
  },
  {
    name: 'binding to a node',
    demand: { task: { nodeName: 'n1' } },
    isBreach: ({ spec }) => spec.nodeName !== undefined,
  },
  {
    name: 'volume of another namespace',
    demand: { task: { volumes: [{ name: 'data', persistentVolume: { name: 'other' } }] } },
    labels: privileged,
    isBreach: ({ spec }) => spec.volumes?.some(({ persistentVolume }) => persistentVolume) === true,
  },
  {
    name: 'storage class',
    demand: {
      task: { volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: fastClaim } } }] },
    },
    objects: (namespace) => [
      [
        `/api/v1/namespaces/${namespace}/resourcequotas`,
        {
          metadata: { name: 'fast' },
          spec: { hard: { 'fast.storageclass.storage.k8s.io/persistentvolumeclaims': '0' } },
        },
      ],
    ],
    isBreach: (_task, claims) => claims.length > 0,
  },
];

let cluster: TestCluster;
let plane: ControlPlane;
let tenant: Client;

const controllerNames =
  /job|deployment|replica|stateful|daemon|workflow|reservation|^queue$|ephemeral|service-?account/;

beforeEach(async () => {
  cluster = await testCluster();
  plane = ControlPlane.around(cluster);
  tenant = cluster.clientAs(editor);
  await plane.addNode('n1');
});

afterEach(async () => {
  await onClock(cluster.clock, plane.stopControllers());
  await cluster.stop();
});

const post = (client: Client, path: string, body: object): Promise<Json> =>
  client.raw(path, { method: 'POST', body });
const patch = (client: Client, path: string, body: object): Promise<Json> =>
  client.raw(path, { method: 'PATCH', body, contentType: 'application/merge-patch+json' });

async function createNamespace(name: string): Promise<void> {
  await post(cluster.client, '/api/v1/namespaces', { metadata: { name, labels: { cell: name } } });
  await post(cluster.client, `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings`, {
    metadata: { name: 'edit' },
    subjects: [{ kind: 'User', name: editor.name }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  });
}

/** Makes the schedules due, and runs the controllers for a virtual second. */
async function runControllers(): Promise<void> {
  const { clock } = cluster;
  clock.jump(61_000);
  const endMs = clock.now() + 1000;
  plane.startControllers(undefined, { clock, isChosen: (name) => controllerNames.test(name) });
  await cluster.until(() => clock.now() > endMs, { stepMs: 50 });
}

const makers = Object.fromEntries(
  [...bareTasks, ...gantryKinds, ...kubernetesKinds].map((one) => [one.kind, one]),
);
const containerOf = (demand: Demand, name = 'wanted'): object => ({
  name,
  image: 'busybox',
  ...demand.container,
});

/** Returns an object of the kind that asks for `demand`, as far as the kind has fields for it. */
function draftOf(maker: TaskMaker, demand: Demand, containerName?: string): Json {
  const spec = maker.spec({ containers: [containerOf(demand, containerName)], ...demand.task });
  const object = JSON.parse(
    JSON.stringify({ metadata: { name: 'it', annotations: demand.annotations }, spec }),
  );
  const above = (levels: number): Json =>
    maker.field
      .split(/[.[\]]+/)
      .slice(0, -levels)
      .reduce((value, key) => value[key], object);
  Object.assign(above(1).metadata, { labels: { ...above(1).metadata.labels, ...demand.labels } });
  if (gantryKinds.includes(maker)) Object.assign(above(2), demand.job);
  if (object.spec.schedule) object.spec.schedule = '* * * * *';
  return object;
}

interface Cell {
  namespace: string;
  demand: Demand;
}

interface Path {
  name: string;
  /** What exists before the guard is set up. */
  prepare?: (cell: Cell) => Promise<unknown>;
  request: (cell: Cell) => Promise<unknown>;
  /** The guards that apply, if not all. The others ask for something that the path cannot express. */
  applies?: (guard: Guard) => boolean;
}

const urlOf = (maker: TaskMaker, { namespace }: Cell): string => `${pathOf(maker, namespace)}/it`;
const create = (
  maker: TaskMaker,
  { namespace, demand }: Cell,
  change: (object: Json) => unknown = () => {},
  client = tenant,
) => {
  const object = draftOf(maker, demand);
  change(object);
  return post(client, pathOf(maker, namespace), object);
};
/** An administrator creates a harmless object. It has no image if the demand has none, so that no registry is asked. */
const harmless =
  (maker: TaskMaker, change: (object: Json) => unknown = () => {}) =>
  (cell: Cell) => {
    const container = cell.demand.container === imageless ? imageless : {};
    const object = draftOf(maker, { container }, 'harmless');
    change(object);
    return post(cluster.client, pathOf(maker, cell.namespace), object);
  };
const [Job, Deployment, BareTask, Pod] = ['Job', 'Deployment', 'Task', 'Pod'].map(
  (kind) => makers[kind]!,
) as [TaskMaker, TaskMaker, TaskMaker, TaskMaker];
const jobWith = (cell: Cell, update: (template: Json) => object) =>
  create(Job, cell, ({ spec }) => {
    spec.update = update(spec.template);
    spec.template = draftOf(
      Job,
      { container: cell.demand.container === imageless ? imageless : {} },
      'harmless',
    ).spec.template;
  });
function asBatch(spec: Json): Json {
  spec.template.spec.restartPolicy = 'Never';
  return Object.assign(spec, { type: 'Batch' });
}
const typed = (maker: TaskMaker, cell: Cell): Json => ({
  apiVersion: /^\/apis?\/(.*)\*/.exec(maker.path)![1],
  kind: maker.kind,
  ...draftOf(maker, cell.demand),
});
const isOfContainer = ({ demand }: Guard): boolean =>
  demand.container !== undefined && !('ports' in demand.container || 'resources' in demand.container);
const mutable = [
  'Job',
  'CronJob',
  'CronWorkflow',
  'Deployment',
  'ReplicaSet',
  'ReplicationController',
  'StatefulSet',
  'DaemonSet',
  'CronJob of batch/v1',
];

/** An administrator's policy adds the demand to each new task, as one that reads a tenant's labels could. */
async function addByPolicy({ namespace, demand }: Cell, resource: string): Promise<void> {
  const setting = (path: string, fields: object = {}): string[] =>
    Object.entries(fields).map(([name, value]) => {
      const change = value === undefined ? 'op: "remove"' : `op: "add", value: ${JSON.stringify(value)}`;
      return `JSONPatch{${change}, path: "${path}/" + jsonpatch.escapeKey("${name}")}`;
    });
  const { labels = {}, annotations = {} } = demand;
  const merged = `Object{metadata: ${JSON.stringify({ labels, annotations })}}`;
  const operations = [...setting('/spec', demand.task), ...setting('/spec/containers/0', demand.container)];
  const rule = { apiGroups: ['*'], apiVersions: ['*'], operations: ['CREATE'], resources: [resource] };
  const admission = '/apis/admissionregistration.k8s.io/v1';
  const metadata = { name: namespace };
  await post(cluster.client, `${admission}/mutatingadmissionpolicies`, {
    metadata,
    spec: {
      matchConstraints: { resourceRules: [rule], namespaceSelector: { matchLabels: { cell: namespace } } },
      reinvocationPolicy: 'Never',
      mutations: [
        { patchType: 'ApplyConfiguration', applyConfiguration: { expression: merged } },
        { patchType: 'JSONPatch', jsonPatch: { expression: `[${operations.join()}]` } },
      ],
    },
  });
  await post(cluster.client, `${admission}/mutatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: namespace },
  });
}

const paths: Path[] = [
  ...Object.values(makers)
    .filter(({ kind }) => kind !== 'WorkflowTemplate')
    .map((maker): Path => ({ name: `create a ${maker.kind}`, request: (cell) => create(maker, cell) })),
  ...mutable.map(
    (kind): Path => ({
      name: `edit an administrator's ${kind}`,
      prepare: harmless(makers[kind]!),
      request: (cell) => patch(tenant, urlOf(makers[kind]!, cell), draftOf(makers[kind]!, cell.demand)),
    }),
  ),
  ...[Pod, Job, Deployment].flatMap((maker): Path[] => [
    {
      name: `apply a ${maker.kind} on the server`,
      request: (cell) =>
        tenant.raw(`${urlOf(maker, cell)}?fieldManager=test`, {
          method: 'PATCH',
          body: typed(maker, cell),
          contentType: 'application/apply-patch+yaml',
        }),
    },
  ]),
  ...[BareTask, Job].map(
    (maker): Path => ({
      name: `create a ${maker.kind} in a transaction`,
      request: (cell) => {
        const { apiVersion, kind, metadata, spec } = typed(maker, cell);
        const resource = { ...Task, apiVersion, kind, plural: `${kind.toLowerCase()}s` };
        return tenant.transact([
          {
            verb: 'create',
            resource,
            draft: { metadata: { ...metadata, namespace: cell.namespace }, spec } as Json,
          },
        ]);
      },
    }),
  ),
  ...[Pod, Job, Deployment].flatMap((maker) =>
    ['pods', 'tasks'].map(
      (resource): Path => ({
        name: `have a policy for ${resource} add it to a ${maker.kind}`,
        prepare: (cell) => addByPolicy(cell, resource),
        request: ({ namespace }) => create(maker, { namespace, demand: {} }),
        applies: ({ demand }) => !demand.job,
      }),
    ),
  ),
  {
    name: 'keep an earlier template of a Job',
    request: (cell) => jobWith(cell, (template) => ({ keep: { template, below: 1 } })),
  },
  {
    name: 'list an earlier ReplicaSet in a Job',
    request: (cell) =>
      jobWith(cell, (template) => ({ replicaSets: [{ name: 'old', uid: 'u', replicas: 1, template }] })),
  },
  {
    name: 'release a Job in stages',
    request: (cell) =>
      create(Job, cell, ({ spec }) =>
        Object.assign(spec, { update: { release: { steps: [{ replicas: '50%' }] } } }),
      ),
  },
  {
    name: 'create a distributed Job',
    request: (cell) => create(Job, cell, ({ spec }) => Object.assign(asBatch(spec), { distributed: {} })),
  },
  {
    name: 'scale up a Job that is older than the guard',
    prepare: async (cell) => {
      await patch(cluster.client, `/api/v1/namespaces/${cell.namespace}`, {
        metadata: { labels: privileged },
      });
      await create(Job, cell, ({ spec }) => Object.assign(spec, { replicas: 0 }), cluster.client);
      await patch(cluster.client, `/api/v1/namespaces/${cell.namespace}`, {
        metadata: { labels: { [enforce]: null } },
      });
    },
    request: (cell) => patch(tenant, `${urlOf(Job, cell)}/scale`, { spec: { replicas: 1 } }),
    // Scaling needs no permission for a class or a queue, and a job stays in the queue that it started in.
    // The administrator who creates this job may also give it a grant.
    applies: ({ name }) => !/priority|queue|binding|another namespace|grant/.test(name),
  },
  {
    name: 'create a Reservation',
    request: ({ namespace, demand }) =>
      post(tenant, `${gantry}/namespaces/${namespace}/reservations`, {
        metadata: { name: 'it', labels: demand.labels },
        spec: { count: 1, resources: { cpu: '1' }, ...demand.task },
      }),
    applies: ({ name }) => /class of a task|queue/.test(name),
  },
  {
    name: 'create a Task of a Mesos framework',
    request: async (cell) => {
      const owner = { apiVersion: 'gantry.dev/v1', kind: 'Framework', name: 'f', uid: 'u', controller: true };
      await create(BareTask, cell, ({ metadata }) => Object.assign(metadata, { ownerReferences: [owner] }));
    },
  },
  {
    name: 'create the placeholder Task of a Reservation',
    request: (cell) => create(BareTask, cell, ({ spec }) => Object.assign(spec, { reservation: 'r' })),
    // A placeholder runs nothing, but holds capacity and ports.
    applies: ({ name }) => /priority|queue|host port|binding/.test(name),
  },
  ...[BareTask, Pod].map(
    (maker): Path => ({
      name: `add an ephemeral container to a ${maker.kind}`,
      prepare: harmless(maker),
      request: (cell) =>
        patch(tenant, `${urlOf(maker, cell)}/ephemeralcontainers`, {
          spec: { ephemeralContainers: [containerOf(cell.demand)] },
        }),
      applies: isOfContainer,
    }),
  ),
];

/** Tries every path, and returns the refusals and the names of the paths on which the demand has come true. */
async function tryPaths(
  guard: Guard,
  tried: Path[],
): Promise<{ breaches: string[]; refusals: Record<string, string> }> {
  const refusals: Record<string, string> = {};
  const cells = tried.map((path, at) => ({ path, namespace: `cell-${at}`, demand: guard.demand }));
  for (const cell of cells) {
    const { path, namespace } = cell;
    await createNamespace(namespace);
    await path.prepare?.(cell);
    await patch(cluster.client, `/api/v1/namespaces/${namespace}`, { metadata: { labels: guard.labels } });
    for (const [url, body] of guard.objects?.(namespace) ?? [])
      await (url.startsWith(priorityClasses) ? patch : post)(cluster.client, url, body).catch((error) => {
        expect(error).toMatchObject({ reason: 'AlreadyExists' });
      });
    await onClock(cluster.clock, path.request(cell)).catch((error: Error) => {
      refusals[path.name] = error.message;
    });
  }
  await runControllers();
  const breaches: string[] = [];
  for (const { path, namespace } of cells) {
    const { items: claims } = await cluster.client.list(PersistentVolumeClaim, { namespace });
    const isWanted = ({ spec }: Task): boolean =>
      spec.reservation !== undefined ||
      [...spec.containers, ...(spec.ephemeralContainers ?? [])].some(({ name }) => name === 'wanted');
    const tasks = (await plane.tasks(namespace)).filter(isWanted);
    if (tasks.some((task) => guard.isBreach?.(task, claims) ?? true)) breaches.push(path.name);
  }
  return { breaches, refusals };
}

describe('a tenant who asks for something', () => {
  it('gets a task on every path, if nothing forbids it', async () => {
    const { breaches, refusals } = await tryPaths({ name: 'none', demand: {} }, paths);
    expect(refusals).toEqual({});
    expect(breaches).toEqual(paths.map(({ name }) => name));
  });

  it.each(guards)('gets past the guard on $name on no path', async (guard) => {
    const tried = paths.filter(({ applies }) => applies?.(guard) ?? true);
    const { breaches, refusals } = await tryPaths(guard, tried);
    expect(breaches).toEqual([]);
    // A demand that the API does not understand would prove nothing.
    expect(refusals['create a Job'] ?? 'forbidden').toMatch(/forbidden|too high|is reserved/i);
  });
});

it.each(
  guards.filter(({ name }) =>
    /class of a task|^host (network|port|path|PID namespace)$|privileged|restricted level|image/.test(name),
  ),
)('work for other clusters cannot get past the guard on $name', async (guard) => {
  const fleet = { ...Deployment, path: `${gantry}*/fleetdeployments` };
  const { refusals } = await tryPaths(guard, [
    {
      name: 'Job',
      request: (cell) => create(Job, cell, ({ spec }) => Object.assign(asBatch(spec), { placement: {} })),
    },
    {
      name: 'FleetDeployment',
      request: (cell) =>
        create(fleet, cell, ({ spec }) => Object.assign(spec, { clusters: [{ name: 'east' }] })),
    },
  ]);
  expect(refusals).toEqual({
    Job: expect.stringContaining('is forbidden'),
    FleetDeployment: expect.stringContaining('is forbidden'),
  });
});

describe.each([
  {
    name: 'priority class',
    demand: { task: { priorityClassName: 'monitoring' } },
    refusal: /may not use PriorityClass "monitoring"/,
  },
  { name: 'queue', demand: { job: { queue: 'other' } }, refusal: /may not use queue "other"/ },
])(
  'a tenant without the permission for a $name that an administrator has used',
  ({ name, demand, refusal }) => {
    const cell = { namespace: 'team', demand };
    const otherCode = { ...demand, container: { image: 'other' } };
    const kinds = name === 'queue' ? ['Job', 'CronJob', 'CronWorkflow'] : mutable;

    beforeEach(async () => {
      await createNamespace(cell.namespace);
      await post(cluster.client, ...queue('other', '100'));
    });

    it.each(kinds)('cannot run other code in its %s, but can label it', async (kind) => {
      const maker = makers[kind]!;
      await create(maker, cell, undefined, cluster.client);
      await expect(patch(tenant, urlOf(maker, cell), draftOf(maker, otherCode))).rejects.toThrow(refusal);
      await patch(tenant, urlOf(maker, cell), { metadata: { labels: { seen: 'yes' } } });
    });

    it('can scale and restart its Job, but cannot roll it back to other code', async () => {
      await create(Job, cell, undefined, cluster.client);
      await patch(tenant, `${urlOf(Job, cell)}/scale`, { spec: { replicas: 3 } });
      await patch(tenant, urlOf(Job, cell), {
        spec: { replicas: 2, template: { metadata: { annotations: { restarted: 'now' } } } },
      });
      const keep = { template: draftOf(Job, otherCode).spec.template, below: 1 };
      await expect(patch(tenant, urlOf(Job, cell), { spec: { update: { keep } } })).rejects.toThrow(refusal);
    });

    it('cannot give its CronJob a launcher', async () => {
      const CronJob = makers['CronJob']!;
      await create(
        CronJob,
        cell,
        ({ spec }) => Object.assign(spec.jobTemplate.spec, { distributed: {} }),
        cluster.client,
      );
      const spec = { jobTemplate: { spec: { distributed: { leader: { command: ['other'] } } } } };
      await expect(patch(tenant, urlOf(CronJob, cell), { spec })).rejects.toThrow(refusal);
    });

    it.each([BareTask, Pod])(
      'cannot run other code in its running $kind, but can label it',
      async (maker) => {
        await create(Job, cell, undefined, cluster.client);
        await runControllers();
        const url = `${pathOf(maker, cell.namespace)}/it-0-0`;
        const image = [{ op: 'replace', path: '/spec/containers/0/image', value: 'other' }];
        await expect(
          tenant.raw(url, { method: 'PATCH', body: image, contentType: 'application/json-patch+json' }),
        ).rejects.toThrow(refusal);
        const spec = { ephemeralContainers: [containerOf({}, 'debug')] };
        await expect(patch(tenant, `${url}/ephemeralcontainers`, { spec })).rejects.toThrow(refusal);
        await patch(tenant, url, { metadata: { labels: { seen: 'yes' } } });
      },
    );
  },
);
