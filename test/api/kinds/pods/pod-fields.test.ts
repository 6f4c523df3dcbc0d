// @module-tag ci
/**
 * Walks the Kubernetes PodSpec. A field that tasks have is honored. Every other field must be refused or cause a
 * warning, in the same way in a Pod and in each kind of workload.
 */
import * as kubernetes from '@kubernetes/client-node';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { podSchema } from '../../../../api/kinds/pods/pod-schema.ts';
import { asTaskSpec } from '../../../../api/kinds/pods/pod-spec.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import { taskSpecShape } from '../../../../api/kinds/tasks/task-schema.ts';
import { unsupportedPodVolumeTypes } from '../../../../api/kinds/tasks/unsupported-volumes.ts';
import { valueAt } from '../../../../api/meta/field-path.ts';
import { taskDraft, templateHash } from '../../../../controllers/workloads/job/task-template.ts';
import { taskTemplateOf } from '../../../../controllers/workloads/kubernetes/job-of.ts';
import { bareTasks, kubernetesKinds, pathOf, type TaskMaker } from '../../server/admission/task-makers.ts';
import { TestServer } from '../../server/test-server.ts';

interface Schema {
  properties?: Record<string, Schema>;
  items?: Schema;
}

interface Field {
  /** The path within the pod spec, such as `containers[0].image`. */
  path: string;
  name: string;
  inPods: boolean;
  inTasks: boolean;
}

/**
 * The client library has every PodSpec field in the OpenAPI document of kube-apiserver 1.34.3, and two from later
 * versions: this one, and `userAnnotations` of a `podCertificate`, which Gantry accepts with a warning.
 */
const newerFields = ['schedulingGroup'];
/** The fields of an ephemeral volume's claim template that hold any object. */
const opaqueFields = ['managedFields', 'dataSource', 'dataSourceRef'];
const models = kubernetes as unknown as Record<
  string,
  { attributeTypeMap?: { baseName: string; type: string }[] }
>;

function fieldsOf(
  model: string,
  { pod, task, prefix }: { pod: Schema; task: Schema; prefix: string },
): Field[] {
  return (models[model]?.attributeTypeMap ?? []).flatMap(({ baseName: name, type }) => {
    if (newerFields.includes(name)) return [];
    const [ofPod, ofTask] = [pod.properties?.[name], task.properties?.[name]];
    const field = { path: prefix + name, name, inPods: ofPod !== undefined, inTasks: ofTask !== undefined };
    if (!ofPod || !ofTask || opaqueFields.includes(name)) return [field];
    const [, item] = /^Array<(.*)>$/.exec(type) ?? [];
    const inner = { pod: ofPod.items ?? ofPod, task: ofTask.items ?? ofTask };
    return [field, ...fieldsOf(item ?? type, { ...inner, prefix: `${field.path}${item ? '[0]' : ''}.` })];
  });
}

const fields = fieldsOf('V1PodSpec', {
  pod: (podSchema as Schema).properties!['spec']!,
  task: taskSpecShape as Schema,
  prefix: '',
});

type Outcome = 'refused' | 'gated' | 'warned' | 'accepted';

const [fsType, monitors] = ['ext4', ['files']];
/** A valid source of each older volume type, with its defaults. */
const legacySources: Record<string, object> = {
  awsElasticBlockStore: { volumeID: 'a' },
  azureDisk: {
    diskName: 'a',
    diskURI: 'https://a.invalid',
    cachingMode: 'None',
    fsType,
    readOnly: true,
    kind: 'Shared',
  },
  azureFile: { secretName: 'a', shareName: 'a' },
  cephfs: { monitors },
  cinder: { volumeID: 'a' },
  fc: { wwids: ['a'] },
  flexVolume: { driver: 'a' },
  flocker: { datasetName: 'a' },
  gcePersistentDisk: { pdName: 'a' },
  gitRepo: { repository: 'a' },
  glusterfs: { endpoints: 'a', path: 'a' },
  iscsi: { targetPortal: 'files', iqn: 'iqn.2001-04.com.example:a', lun: 0, iscsiInterface: 'a' },
  photonPersistentDisk: { pdID: 'a' },
  portworxVolume: { volumeID: 'a' },
  quobyte: { registry: 'files:1', volume: 'a' },
  rbd: { monitors, image: 'a', pool: 'a', user: 'a', keyring: 'a' },
  scaleIO: { gateway: 'a', system: 'a', volumeName: 'a', secretRef: { name: 'a' }, storageMode: 'a', fsType },
  storageos: { volumeName: 'a' },
  vsphereVolume: { volumePath: 'a' },
};

/** For each field that tasks may lack, example values and what must happen to a pod that has them. */
const examples: Record<string, [value: unknown, outcome: Outcome][]> = {
  hostPID: [[true, 'refused']],
  hostIPC: [[true, 'refused']],
  restartPolicy: [['Never', 'refused']],
  resourceClaims: [[[{ name: 'gpu', resourceClaimName: 'gpu' }], 'gated']],
  os: [
    [{ name: 'windows' }, 'gated'],
    [{ name: 'linux' }, 'accepted'],
  ],
  windowsOptions: [[{ runAsUserName: 'web' }, 'gated']],
  volumeDevices: [[[{ name: 'data', devicePath: '/dev/data' }], 'gated']],
  fileKeyRef: [[{ volumeName: 'data', path: 'env', key: 'A' }, 'gated']],
  recursiveReadOnly: [['Enabled', 'gated']],
  appArmorProfile: [
    [{ type: 'Localhost', localhostProfile: 'own' }, 'gated'],
    [{ type: 'RuntimeDefault' }, 'warned'],
    [{ type: 'Unconfined' }, 'accepted'],
  ],
  seLinuxOptions: [[{ level: 's0:c1' }, 'warned']],
  seLinuxChangePolicy: [['Recursive', 'warned']],
  sysctls: [[[{ name: 'kernel.shm_rmid_forced', value: '1' }], 'warned']],
  mountPropagation: [['HostToContainer', 'warned']],
  claims: [[[{ name: 'gpu' }], 'warned']],
  restartPolicyRules: [[[{ action: 'Restart' }], 'warned']],
  name: [['bundle', 'warned']],
  labelSelector: [[{ matchLabels: { live: 'yes' } }, 'warned']],
  userAnnotations: [[{ 'example.com/a': 'b' }, 'warned']],
  serviceAccount: [['default', 'accepted']],
  ...Object.fromEntries(unsupportedPodVolumeTypes.map((type) => [type, [[legacySources[type], 'warned']]])),
};

const main = { name: 'main', image: 'busybox' };
const signerName = 'gantry.dev/service';
/** The other fields that the objects along a path need in order to be valid. */
const required: Record<string, object> = {
  containers: main,
  initContainers: { ...main, name: 'init' },
  env: { name: 'A' },
  volumeMounts: { name: 'data', mountPath: '/data', readOnly: true },
  volumes: { name: 'data' },
  clusterTrustBundle: { signerName, path: 'ca.crt' },
  podCertificate: { signerName, keyPath: 'key' },
};

function nested([step = '', ...rest]: string[], value: unknown): object {
  if (rest.length === 0) return { [step]: value };
  const name = step.replace('[0]', '');
  const member = { ...required[name], ...nested(rest, value) };
  return { [name]: step === name ? member : [member] };
}

function specWith(path: string, value: unknown): Record<string, unknown> {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const claims = path.endsWith('.claims') && { resourceClaims: [{ name: 'gpu', resourceClaimName: 'gpu' }] };
  return { containers: [main], volumes, ...claims, ...nested(path.split('.'), value) };
}

test('the Pod schema has every field of the Kubernetes PodSpec', () => {
  expect(fields.length).toBeGreaterThan(700);
  expect(fields.filter(({ inPods }) => !inPods)).toEqual([]);
});

test('a field reaches the task if and only if the Task schema has it', () => {
  const leaves = fields.filter(
    ({ path }) =>
      !fields.some((other) => other.path.replace(/(\[0\])?\.\w+$/, '') === path && other.path !== path),
  );
  const wrong = leaves.filter(
    ({ path, inTasks }) =>
      (valueAt(asTaskSpec({ runtimeClassName: 'gvisor', ...specWith(path, '/value') }), path) ===
        '/value') !==
      inTasks,
  );
  expect(wrong).toEqual([]);
});

const podOnly = fields.filter(({ inTasks }) => !inTasks);

test('every field that tasks lack has an example', () => {
  expect(podOnly.filter(({ name }) => !examples[name])).toEqual([]);
});

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await server.post('/api/v1/namespaces', {
    metadata: { name: 'any', labels: { 'pod-security.kubernetes.io/enforce': 'privileged' } },
  });
});
afterAll(() => server.close());

const podMaker = bareTasks.find(({ kind }) => kind === 'Pod')!;
const deployment = kubernetesKinds.find(({ kind }) => kind === 'Deployment')!;

function dryRun(path: string, object: object) {
  return server.post(`${pathOf({ path }, 'any')}?dryRun=All&fieldValidation=Strict`, object);
}

/** Returns the errors and warnings for an object with the pod spec, with the path of the spec as `SPEC`. */
async function responseTo(maker: TaskMaker, spec: object) {
  const { body, headers } = await dryRun(maker.path, { metadata: { name: 'a' }, spec: maker.spec(spec) });
  const relative = (text: string): string => text.replace(`${maker.field}.`, 'SPEC.');
  const causes: { field: string; message: string }[] = body.kind === 'Status' ? body.details.causes : [];
  return {
    errors: causes.map(({ field, message }) => relative(`${field}: ${message}`)),
    warnings: [headers['warning'] ?? []].flat().map(relative),
  };
}

/** Returns the job that a Deployment with the pod spec gets, and one of its tasks as a Pod. */
async function runAsWorkload(spec: object) {
  const { body } = await dryRun(deployment.path, { metadata: { name: 'a' }, spec: deployment.spec(spec) });
  const template = taskTemplateOf(body.spec.template, true);
  const created = await dryRun('/apis/gantry.dev/v1*/jobs', {
    metadata: { name: 'a' },
    spec: { type: 'Service', template },
  });
  expect(created.status, created.body.message).toBe(201);
  const job: Job = created.body;
  await server.post(
    '/apis/gantry.dev/v1/namespaces/any/tasks',
    taskDraft(job, { type: 'create', index: 0, attempt: 0, failures: 0 }),
  );
  const { body: pod } = await server.get('/api/v1/namespaces/any/pods/a-0-0');
  await server.delete('/api/v1/namespaces/any/pods/a-0-0');
  return { job, pod };
}

const cases = podOnly
  // The claims of a whole pod are invalid, as in Kubernetes.
  .filter(({ path }) => !path.startsWith('ephemeralContainers') && path !== 'resources.claims')
  .flatMap(({ path, name }) =>
    (examples[name] ?? []).map(([value, outcome]) => ({ path, name, value, outcome })),
  );

test.each(cases)(
  '$path with $value is $outcome in a Pod and in every workload',
  async ({ path, name, value, outcome }) => {
    const spec = specWith(path, value);
    const response = await responseTo(podMaker, spec);
    const about = [expect.stringContaining(`SPEC.${path}: `)];
    // A container can use only the claims of its pod, which get their own warning and gate.
    const hasClaims = name === 'claims';
    if (hasClaims) about.unshift(expect.stringContaining('SPEC.resourceClaims: '));
    expect(response).toEqual({
      errors: outcome === 'refused' ? about : [],
      warnings: outcome === 'gated' || outcome === 'warned' ? about : [],
    });
    for (const maker of kubernetesKinds) expect(await responseTo(maker, spec), maker.kind).toEqual(response);
    if (outcome === 'refused') return;
    const { pod } = await runAsWorkload(spec);
    expect(valueAt(pod.spec, path)).toEqual(value);
    const gate = `unsupported.gantry.dev/${hasClaims ? 'resourceClaims' : name}`;
    const gates = outcome === 'gated' || hasClaims ? [{ name: gate }] : undefined;
    expect(pod.spec.schedulingGates).toEqual(gates);
  },
);

test('an ephemeral container gets the same warnings, and no template may have one', async () => {
  const pod = '/api/v1/namespaces/any/pods';
  await server.post(pod, { metadata: { name: 'debugged' }, spec: { containers: [main] } });
  const ephemeralContainers = [
    { ...main, name: 'debug', securityContext: { seLinuxOptions: { level: 's0' } } },
  ];
  const { headers } = await server.mergePatch(`${pod}/debugged/ephemeralcontainers`, {
    spec: { ephemeralContainers },
  });
  expect(String(headers['warning'])).toContain(
    'spec.ephemeralContainers[0].securityContext.seLinuxOptions: has no effect',
  );
  for (const maker of kubernetesKinds)
    expect((await responseTo(maker, { containers: [main], ephemeralContainers })).errors).toEqual([
      expect.stringContaining('SPEC.ephemeralContainers: Forbidden'),
    ]);
});

describe('the job of a workload', () => {
  test('marks a volume of an unsupported type, so that it does not become an emptyDir', async () => {
    const { job } = await runAsWorkload(specWith('volumes[0].iscsi', legacySources['iscsi']));
    expect(job.spec.template.spec.volumes).toEqual([{ name: 'data', foreign: 'iscsi' }]);
  });

  test('has the same template hash with and without Pod-only fields', async () => {
    const plain = await runAsWorkload(specWith('os', undefined));
    const marked = await runAsWorkload(specWith('os', { name: 'linux' }));
    expect(plain.job.spec.template.metadata.annotations).toEqual({});
    expect(templateHash(marked.job)).toBe(templateHash(plain.job));
  });
});
