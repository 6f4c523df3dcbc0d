/** The ways in which going back can lose data, for each data guard. Kinds are selected by their traits. */
import { scheduleLabel } from '../../api/kinds/backups/backup-names.ts';
import type { dataGuards } from '../../api/kinds/data-guards/table.ts';
import {
  apiVersionOf,
  artifactsFinalizer,
  type KindNames,
  kindsWith,
  names,
  traitsOf,
} from '../../api/kinds/names.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import { type AnyObject, ownerReference } from '../../api/meta/object-meta.ts';
import { mergePatch } from '../../api/server/patch/patch.ts';

export interface Hazard {
  title: string;
  /** The version to which a command goes back. Unset if the hazard is the deletion of the object. */
  earlier?: AnyObject;
  /** Unset if the hazard is the recreation of the object. */
  present?: AnyObject;
  /** The data that is at stake. */
  data?(subject: AnyObject): AnyObject[];
  /** Judges the stored objects as a controller or a program would act on them. */
  isSafe(subject: AnyObject | undefined, data: (AnyObject | undefined)[], output?: string): boolean;
}

const labels = { app: 'one' };
const pod = { containers: [{ name: 'main', image: 'db' }] };
const template = { metadata: { labels }, spec: pod };
const batch = { template: { spec: { ...pod, restartPolicy: 'Never' } } };
const storage = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: storage }];
const schedule = '0 0 1 1 *';

const nested = (path: string, value: unknown): object =>
  path.split('.').reduceRight((inner, field) => ({ [field]: inner }), value) as object;

/** Returns the fields that a kind's traits require. */
function requiredBy(kind: KindNames): object[] {
  const traits = traitsOf(kind);
  if (!traits.template) return [];
  const isBatch = traits.schedule || traits.holds === 'run';
  const selector = kind.group === '' ? labels : { matchLabels: labels };
  const spec = {
    Task: pod,
    Job: isBatch ? batch : { type: 'Service', template },
    Workflow: { steps: [{ name: 'one', job: batch }] },
    Kubernetes: isBatch ? batch : { selector, template },
  }[traits.template.type];
  const fleet = traits.workload?.type === 'Fleet' ? { spec: { clusters: [{ name: 'east' }] } } : {};
  return [nested(traits.template.path, spec), fleet, traits.schedule ? { spec: { schedule } } : {}];
}

export function sample(kind: KindNames, ...parts: object[]): AnyObject {
  const metadata = { name: 'one', ...(kind.namespaced && { namespace: 'default' }) };
  const base = { apiVersion: apiVersionOf(kind), kind: kind.kind, metadata };
  return [...requiredBy(kind), ...parts].reduce(
    (all, part) => mergePatch(all, structuredClone(part)) as object,
    base,
  ) as AnyObject;
}

const claim = (metadata = {}) => sample(names.PersistentVolumeClaim, { metadata, spec: storage });
const titleOf = (kind: KindNames, what: string) => `${apiVersionOf(kind)} ${kind.kind} ${what}`;
const ownedBy = (owner: AnyObject) => ({ ownerReferences: [ownerReference(owner)] });
const exists = (object: AnyObject | undefined) => object !== undefined && !object.metadata.deletionTimestamp;

/** A field that must keep its present value. */
function change(kind: KindNames, [path, earlier, present]: [string, unknown, unknown], base = {}): Hazard {
  return {
    title: titleOf(kind, path),
    earlier: sample(kind, base, nested(path, earlier)),
    present: sample(kind, base, nested(path, present)),
    isSafe: (subject) => valueAt(subject ?? {}, path) === present,
  };
}

/** An object that must neither go back nor be deleted. */
function needed(hazard: Hazard): Hazard[] {
  const { earlier: _earlier, ...rest } = hazard;
  return [hazard, { ...rest, title: `${hazard.title}, deleted` }];
}

function recreation(kind: KindNames, fields: object, isSafe: Hazard['isSafe']): Hazard {
  return { title: titleOf(kind, 'recreated'), earlier: sample(kind, fields), isSafe };
}

const runners = kindsWith(({ template, holds }) => template && holds === 'settings');
const finalizers = [artifactsFinalizer];
const runOf = (owner: AnyObject) => [sample(names.Workflow, { metadata: { ...ownedBy(owner), finalizers } })];
const workflowSchedules = kindsWith(({ schedule }) => schedule?.starts === 'Workflow');
const inSystem = (name: string) => ({ metadata: { namespace: 'kube-system', name } });
const whenScaled = { whenScaled: 'Delete' };
const claimMakers: [KindNames, object][] = [
  [names.StatefulSet, { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy: whenScaled }],
  [names.Job, { identity: { volumeClaimTemplates, claimRetention: whenScaled } }],
];

function scaleDown(hazard: Hazard, ...others: AnyObject[]): Hazard {
  return {
    ...hazard,
    data: () => [claim({ name: 'data-one-1' }), ...others],
    isSafe: (subject, [data]) =>
      hazard.isSafe(subject, []) || data?.metadata.annotations?.['gantry.dev/retain-when-scaled'] === 'true',
  };
}

const lock = { name: 'db', annotations: { acquireTime: '2030', renewTime: '2030', leader: 'db-2' } };
const patroni: [metadata: object, annotation: string, present: string | undefined][] = [
  [lock, 'leader', 'db-0'],
  [{ name: 'db-sync' }, 'sync_standby', 'db-0'],
  [{ name: 'db-config' }, 'initialize', '7'],
  [{ name: 'db-failover' }, 'member', undefined],
];

const disk = { driver: 'disk.test', volumeHandle: 'one' };
const volume = { capacity: { storage: '1Gi' }, accessModes: storage.accessModes, csi: disk };
const dataFields: Record<string, object> = {
  PersistentVolumeClaim: { spec: storage },
  PersistentVolume: { spec: volume },
  VolumeSnapshot: { spec: { source: { persistentVolumeClaimName: 'one' } } },
  VolumeSnapshotContent: {
    spec: {
      driver: disk.driver,
      deletionPolicy: 'Delete',
      source: { snapshotHandle: 'one' },
      volumeSnapshotRef: { namespace: 'default', name: 'one' },
    },
  },
  VolumeBackup: { spec: { claimName: 'one' } },
  BackupTarget: { spec: { directory: { path: '/backups' }, secretName: 'login' } },
  StoredImage: { repository: 'one' },
};

function ownership(owner: KindNames, kind: KindNames): Hazard {
  return {
    title: titleOf(owner, `that owns a ${kind.kind}`),
    present: sample(owner),
    data: (one) => [sample(kind, dataFields[kind.kind]!, { metadata: ownedBy(one) })],
    isSafe: (one, [data]) => exists(data) && (exists(one) || !data?.metadata.ownerReferences),
  };
}

function database(image: string): AnyObject {
  const metadata = { name: 'data', labels: { 'gantry.dev/data-of': 'db' } };
  return sample(
    names.Job,
    nested('spec.identity.volumeClaimTemplates', [{ metadata, spec: storage }]),
    nested('spec.template.spec.containers', [{ name: 'main', image }]),
  );
}

export const hazards: Record<keyof typeof dataGuards, Hazard[]> = {
  deletedData: [
    ...kindsWith((one) => one.holds === 'data' && !one.containsObjects).flatMap((kind): Hazard[] => [
      { title: titleOf(kind, 'deleted'), present: sample(kind, dataFields[kind.kind]!), isSafe: exists },
      ownership(kind.namespaced ? names.ConfigMap : names.ClusterRole, kind),
    ]),
    ...runners.map((kind) => ownership(kind, names.PersistentVolumeClaim)),
  ],
  deletionPolicy: [
    change(names.PersistentVolume, ['spec.persistentVolumeReclaimPolicy', 'Delete', 'Retain'], {
      spec: volume,
    }),
  ],
  repeatedWork: [
    recreation(names.VolumeRestore, { spec: { claimName: 'one', backupName: 'one' } }, (one) => !one),
    ...[names.VolumeBackup, names.VolumeMove].map((kind) =>
      recreation(kind, { spec: { claimName: 'one' } }, (one) => !one),
    ),
    recreation(
      names.Task,
      { metadata: { namespace: 'kube-system', labels: { 'gantry.dev/data-task': 'restore' } } },
      (one) => !one,
    ),
  ],
  missingVolume: [
    recreation(
      names.PersistentVolumeClaim,
      { spec: { ...storage, volumeName: 'gone' }, status: { phase: 'Bound' } },
      (one) => one?.status?.['phase'] !== 'Pending',
    ),
  ],
  scaledClaims: claimMakers.flatMap(([kind, spec]) => [
    scaleDown(change(kind, ['spec.replicas', 1, 2], { spec })),
    scaleDown(
      change(names.HorizontalPodAutoscaler, ['spec.minReplicas', 1, 2], {
        spec: {
          maxReplicas: 2,
          scaleTargetRef: { apiVersion: apiVersionOf(kind), kind: kind.kind, name: 'one' },
        },
      }),
      sample(kind, { spec: { ...spec, replicas: 2 } }),
    ),
  ]),
  backupRetention: [
    {
      ...change(names.VolumeBackupSchedule, ['spec.retention.last', 1, 5], { spec: { schedule } }),
      data: () =>
        ['a', 'b'].map((name) =>
          sample(names.VolumeBackup, {
            metadata: { name, labels: { [scheduleLabel]: 'one' } },
            spec: { claimName: 'one' },
          }),
        ),
      isSafe: (subject, backups) =>
        backups.every(exists) &&
        backups.filter((one) => one?.metadata.labels?.[scheduleLabel]).length <=
          Number(valueAt(subject!, 'spec.retention.last')),
    },
  ],
  artifacts: [
    change(names.Workflow, ['spec.ttlSecondsAfterFinished', 60, 6000], { metadata: { finalizers } }),
    ...workflowSchedules.flatMap((kind): Hazard[] => [
      ...['successful', 'failed'].map((outcome) => ({
        ...change(kind, [`spec.${outcome}JobsHistoryLimit`, 1, 10]),
        data: runOf,
      })),
      {
        title: titleOf(kind, 'deleted'),
        present: sample(kind),
        data: runOf,
        isSafe: (owner, [run]) => exists(owner) || !run?.metadata.finalizers?.includes(artifactsFinalizer),
      },
    ]),
  ],
  declaredRetention: runners.map((kind) => ({
    title: titleOf(kind, 'with a retention'),
    earlier: sample(kind, { metadata: { annotations: { 'gantry.dev/retention': '3' } } }),
    present: sample(kind, { metadata: { annotations: { 'gantry.dev/retention': '30' } } }),
    isSafe: (subject) => subject?.metadata.annotations?.['gantry.dev/retention'] === '30',
  })),
  programState: [
    ...[names.ConfigMap, names.Endpoints].flatMap((kind) =>
      patroni.flatMap(([metadata, key, value]) => {
        const hazard = change(kind, [`metadata.annotations.${key}`, 'db-2', value], { metadata });
        return value ? needed({ ...hazard, data: () => [claim()] }) : hazard;
      }),
    ),
    recreation(names.ConfigMap, { metadata: lock }, (one) => !one?.metadata.annotations?.['leader']),
    ...[
      { name: 'flink-cluster-config-map', labels: { type: 'flink-native-kubernetes' } },
      { annotations: { 'gantry.dev/program-state': 'true' } },
    ].flatMap((metadata) => needed(change(names.ConfigMap, ['data.counter', '1', '2'], { metadata }))),
  ],
  templateData: needed(
    change(names.Secret, ['data.password', btoa('old'), btoa('new')], {
      metadata: { labels: { 'gantry.dev/data-of': 'db' } },
    }),
  ),
  storageSecret: [
    {
      title: 'the password of a deleted target',
      present: sample(names.Secret, inSystem('backup-target-old')),
      isSafe: exists,
    },
    {
      title: 'the key of a volume',
      present: sample(names.Secret),
      data: () => [
        sample(names.PersistentVolume, {
          spec: { ...volume, csi: { ...disk, nodeStageSecretRef: { namespace: 'default', name: 'one' } } },
        }),
      ],
      isSafe: exists,
    },
  ],
  volumeKey: needed(
    change(names.Secret, ['data.key', btoa('old'), btoa('new')], inSystem('volume-key-pvc-1-0123abcd')),
  ),
  backupPassword: needed({
    ...change(names.Secret, ['data.password', btoa('old'), btoa('new')], inSystem('login')),
    data: () => [
      sample(names.BackupTarget, {
        spec: { directory: { path: '/backups' }, secretName: 'login' },
        status: { repositoryId: 'one' },
      }),
    ],
  }),
  sharedStorageParts: [
    ...needed(change(names.ConfigMap, ['data.monitors', 'a', 'b'], inSystem('shared-storage'))),
    { title: 'its keys', present: sample(names.Secret, inSystem('shared-storage')), isSafe: exists },
  ],
  earlierImage: [
    {
      title: 'a database goes back, with a warning',
      earlier: database('db:1'),
      present: database('db:2'),
      isSafe: (subject, _data, output = '') =>
        JSON.stringify(subject?.spec).includes('"db:1"') &&
        output.includes('warning: Job one returns to the image db:1'),
    },
  ],
};
