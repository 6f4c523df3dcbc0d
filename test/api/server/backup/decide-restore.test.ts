/** What the plan of a restore does to stored data. restore.test.ts tests restores of a running API server. */
import { expect, it } from 'vitest';
import { scheduleLabel } from '../../../../api/kinds/backups/backup-names.ts';
import { apiVersionOf, names } from '../../../../api/kinds/names.ts';
import type { PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import { dataTaskLabel, localProvisioner } from '../../../../api/kinds/storage/volume-names.ts';
import { settingsAnnotation } from '../../../../api/kinds/tasks/config-pins.ts';
import { type AnyObject, keyOf, ownerReference } from '../../../../api/meta/object-meta.ts';
import { decideRestore } from '../../../../api/server/backup/decide-restore.ts';
import { RegistryState } from '../../../../api/server/backup/registry-state.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';

type Kind = { group: string; version: string; kind: string; plural: string; namespaced: boolean };
type Fields = { metadata?: object } & Record<string, unknown>;

const Database = {
  group: 'example.com',
  version: 'v1',
  kind: 'Database',
  plural: 'databases',
  namespaced: true,
};
const kinds: Kind[] = [...Object.values(names), Database];
const deletionTimestamp = '2030-01-01T00:00:00Z';

/** Returns an object whose UID is its name. */
function object(kind: Kind, name: string, { metadata, ...fields }: Fields = {}): AnyObject {
  const place = kind.namespaced ? { namespace: 'default' } : {};
  return {
    apiVersion: apiVersionOf(kind),
    kind: kind.kind,
    metadata: { name, uid: name, ...place, ...metadata },
    ...fields,
  } as AnyObject;
}

const ownedBy = (...owners: AnyObject[]) => ({ ownerReferences: owners.map((one) => ownerReference(one)) });
const task = (name: string, phase: string, { metadata = {}, spec = {} } = {}): AnyObject =>
  object(names.Task, name, { metadata, spec, status: { phase } });
const claim = (metadata = {}, spec: object = { volumeName: 'pvc-data' }): AnyObject =>
  object(names.PersistentVolumeClaim, 'data', {
    metadata,
    spec: { resources: { requests: { storage: '1Gi' } }, ...spec },
    status: {},
  });

function volume({ metadata = {}, spec = {} } = {}): AnyObject {
  const holder = claim() as unknown as PersistentVolumeClaim;
  const local = localVolume(holder, { reclaimPolicy: 'Delete' }, { node: 'n1', directory: '/volumes' });
  return object(names.PersistentVolume, 'pvc-data', {
    metadata: { ...local.metadata, ...metadata },
    spec: { ...local.spec, ...spec },
    status: local.status,
  });
}

function keyIn(one: AnyObject): string {
  const kind = kinds.find((each) => each.kind === one.kind && apiVersionOf(each) === one.apiVersion);
  return storeKey(kind!, keyOf(one));
}

interface Situation {
  /** The objects that are both in the backup and in the cluster. */
  both?: AnyObject[];
  saved?: AnyObject[];
  now?: AnyObject[];
  isNewCluster?: boolean;
  namespace?: string;
}

/** Plans a restore, and returns a function that looks up what an object is afterwards. */
function restore({ both = [], saved = [], now = [], isNewCluster, namespace }: Situation) {
  const stateOf = (objects: AnyObject[], uid: string): RegistryState =>
    new RegistryState(
      [
        object(names.Namespace, 'kube-system', { metadata: { uid } }),
        object(names.Namespace, 'default'),
        ...both,
        ...objects,
      ].map((one) => ({ key: keyIn(one), value: Buffer.from(JSON.stringify(one)), modRevision: 1 })),
    );
  const plan = decideRestore(stateOf(saved, isNewCluster ? 'old' : 'own'), stateOf(now, 'own'), {
    end: ({ object: one }) =>
      one.kind === 'Task' ? { ...one, metadata: { ...one.metadata, deletionTimestamp } } : undefined,
    hasKind: () => true,
    serviceRanges: [],
    nowMs: 0,
    namespace,
  });
  return (one: AnyObject): AnyObject | undefined => plan.after(keyIn(one));
}

it("a restore of one namespace brings back its volumes' keys, and no others", () => {
  const [own, other] = ['pvc-data', 'pvc-other'].map((name) =>
    object(names.Secret, `volume-key-${name}-0123abcd`, { metadata: { namespace: 'kube-system' } }),
  ) as [AnyObject, AnyObject];
  const after = restore({ saved: [claim(), volume(), own, other], namespace: 'default' });
  expect([after(own), after(other)]).toEqual([own, undefined]);
});

const job = object(names.Job, 'web', { spec: {} });
const changed = (kind: Kind, name: string, spec = {}): Situation => ({
  saved: [object(kind, name, { spec: { ...spec, size: 1 } })],
  now: [object(kind, name, { spec: { ...spec, size: 2 } })],
});
const autoscalerOf = (name: string): Situation =>
  changed(names.HorizontalPodAutoscaler, 'scaler', { scaleTargetRef: { kind: 'Job', name } });

it.each<[string, string, Situation]>([
  ['Retain', 'a ConfigMap that its task follows', changed(names.ConfigMap, 'conf')],
  ['Retain', 'a Secret that its task follows', changed(names.Secret, 'login')],
  ['Retain', 'the autoscaler of its job', autoscalerOf('web')],
  ['Delete', 'another ConfigMap', changed(names.ConfigMap, 'login')],
  ['Delete', 'the autoscaler of another job', autoscalerOf('other')],
  ['Delete', 'its job to having no autoscaler', { ...autoscalerOf('web'), saved: [] }],
])('an ephemeral volume has the policy %s after a restore resets %s', (policy, _what, situation) => {
  const annotations = { [settingsAnnotation]: 'configmap/conf@1@time secret/login@1@time' };
  const user = task('web-0', 'Running', { metadata: { ...ownedBy(job), annotations } });
  const after = restore({ ...situation, both: [job, user, claim(ownedBy(user)), volume()] });
  expect(after(volume())?.spec?.['persistentVolumeReclaimPolicy']).toBe(policy);
});

it("the volume of a custom resource's claim is retained only if the restore resets that resource", () => {
  const database = object(Database, 'db');
  const both = [claim(ownedBy(database)), volume()];
  const policyAfter = (situation: Situation) =>
    restore(situation)(volume())?.spec?.['persistentVolumeReclaimPolicy'];
  expect(policyAfter({ ...changed(Database, 'db'), both })).toBe('Retain');
  expect(policyAfter({ both: [...both, database] })).toBe('Delete');
});

it('a claim loses only the owners that the restore deletes', () => {
  const late = object(names.Job, 'late');
  const after = restore({ both: [job], now: [late, claim(ownedBy(late, job))] });
  expect(after(claim())?.metadata).toMatchObject(ownedBy(job));
});

it('a claim whose deletion is cancelled loses the owners that are gone', () => {
  const owners = ownedBy(job, object(names.Job, 'gone'));
  const after = restore({
    both: [job],
    saved: [claim(owners)],
    now: [claim({ ...owners, deletionTimestamp })],
  });
  expect(after(claim())).toEqual(claim(ownedBy(job)));
});

it('the deletion of an ephemeral claim is not cancelled', () => {
  const owners = ownedBy(task('gone', 'Running'));
  const ending = claim({ ...owners, deletionTimestamp });
  expect(restore({ saved: [claim(owners)], now: [ending] })(ending)).toEqual(ending);
});

it('a newer Secret stays only if a volume or a data task needs it', () => {
  const system = { namespace: 'kube-system' };
  const secrets = ['mount', 'copy', 'unused'].map((name) => object(names.Secret, name, { metadata: system }));
  const mounted = volume({ spec: { csi: { nodeStageSecretRef: { ...system, name: 'mount' } } } });
  const copier = task('copier', 'Running', {
    metadata: { ...system, labels: { [dataTaskLabel]: 'move' } },
    spec: { volumes: [{ name: 'key', secret: { secretName: 'copy' } }] },
  });
  const after = restore({ now: [...secrets, mounted, copier] });
  expect(secrets.flatMap((one) => after(one)?.metadata.name ?? [])).toEqual(['mount', 'copy']);
});

const snapshot = object(names.VolumeSnapshot, 'snapshot', { spec: {} });
const content = (spec = {}): AnyObject =>
  object(names.VolumeSnapshotContent, 'content', {
    spec: {
      driver: localProvisioner,
      deletionPolicy: 'Delete',
      volumeSnapshotRef: snapshot.metadata,
      ...spec,
    },
  });

it.each<[string, string | undefined, Situation]>([
  ['comes back with its snapshot', 'Delete', { saved: [snapshot, content()] }],
  ['comes back alone if it was retained', 'Retain', { saved: [content({ deletionPolicy: 'Retain' })] }],
  ['stays deleted without its snapshot', undefined, { saved: [content()] }],
  [
    'stays deleted if a CSI driver deleted its data',
    undefined,
    { saved: [snapshot, content({ driver: 'csi' })] },
  ],
  ['keeps its policy in a new cluster', 'Delete', { saved: [snapshot, content()], isNewCluster: true }],
  ['is retained in a new cluster without its snapshot', 'Retain', { saved: [content()], isNewCluster: true }],
])('a VolumeSnapshotContent %s', (_fact, policy, situation) => {
  expect(restore(situation)(content())?.spec?.['deletionPolicy']).toBe(policy);
});

it("the content and the volume of a snapshot belong to the snapshot's namespace", () => {
  const claimRef = { kind: 'VolumeSnapshotContent', name: 'content', uid: 'content' };
  const saved = [snapshot, content(), volume({ spec: { claimRef } })];
  const countAfter = (namespace: string): number => saved.filter(restore({ saved, namespace })).length;
  expect([countAfter('default'), countAfter('kube-system')]).toEqual([3, 0]);
});

it('a restored claim that is still to be populated gets a new UID, so that its old volume is not erased', () => {
  const uidAfter = (spec: object) => restore({ saved: [claim({}, spec)] })(claim())?.metadata.uid;
  expect(uidAfter({ dataSource: { kind: 'VolumeSnapshot', name: 'snapshot' } })).toMatch(/^[\da-f-]{36}$/);
  expect(uidAfter({})).toBe('data');
});

it('a restored claim is Lost instead of using a volume whose deletion has begun', () => {
  const after = restore({ saved: [claim(), volume()], now: [volume({ metadata: { deletionTimestamp } })] });
  expect(after(claim())?.status).toEqual({ phase: 'Lost' });
  expect(after(volume())?.spec?.['claimRef']).toMatchObject({ uid: 'data-replaced' });
});

const copier = task('copier', 'Running', {
  metadata: { namespace: 'kube-system', labels: { [dataTaskLabel]: 'restore' } },
});

it('a restore brings back neither work on volumes nor earlier settings of shared storage', () => {
  const saved = [
    copier,
    object(names.VolumeRestore, 'restore', { status: { phase: 'Completed' } }),
    object(names.ConfigMap, 'shared-storage', { metadata: { namespace: 'kube-system' } }),
  ];
  expect(saved.filter(restore({ saved }))).toEqual([]);
});

it('a new cluster terminates the unfinished tasks whose work must not run twice', () => {
  const spec = { runPolicy: 'AtMostOnce' };
  const saved = [
    copier,
    task('once', 'Running', { spec }),
    task('done', 'Succeeded', { spec }),
    task('any', 'Running'),
  ];
  const after = restore({ saved, isNewCluster: true });
  expect(saved.map((one) => after(one)!.metadata.deletionTimestamp !== undefined)).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

it('a deleted job comes back with its finished tasks, but without their ephemeral claims', () => {
  const done = task('done', 'Succeeded', { metadata: ownedBy(job) });
  const owned = [done, task('running', 'Running', { metadata: ownedBy(job) }), claim(ownedBy(done))];
  expect([job, ...owned].filter(restore({ saved: [job, ...owned] }))).toEqual([job, done]);
  expect(owned.filter(restore({ both: [job], saved: owned }))).toEqual([]);
});

it('backups that all come from the file stay subject to the retention of their schedule', () => {
  const schedule = object(names.VolumeBackupSchedule, 'nightly', { spec: { retention: { last: 1 } } });
  const backups = ['one', 'two'].map((name) =>
    object(names.VolumeBackup, name, {
      metadata: { labels: { [scheduleLabel]: 'nightly' } },
      spec: { claimName: 'data' },
      status: { phase: 'Completed' },
    }),
  );
  const scheduled = (situation: Situation): AnyObject[] =>
    backups.filter((one) => restore(situation)(one)?.metadata.labels?.[scheduleLabel]);
  expect(scheduled({ saved: [schedule, ...backups] })).toHaveLength(2);
  expect(scheduled({ saved: [schedule], both: backups })).toHaveLength(1);
});

it('a recreated namespace with images keeps its UID, and gets no image of its predecessor', () => {
  const [earlier, present] = ['earlier', 'present'].map((uid) => [
    object(names.Namespace, 'shop', { metadata: { uid } }),
    object(names.StoredImage, uid, { metadata: { namespace: 'shop' } }),
  ]) as [AnyObject[], AnyObject[]];
  const after = restore({ saved: earlier, now: present });
  expect([...earlier, ...present].map((one) => after(one)?.metadata.uid)).toEqual([
    'present',
    undefined,
    'present',
    'present',
  ]);
});

it('a namespace that was terminating in the backup cannot be restored alone', () => {
  const saved = [object(names.Namespace, 'shop', { metadata: { deletionTimestamp } })];
  expect(() => restore({ saved, namespace: 'shop' })).toThrow('was already being deleted');
});

it.each([
  [names.Namespace, 'shop', object(names.RoleBinding, 'team', { metadata: { namespace: 'shop' } })],
  [names.CustomResourceDefinition, 'databases.example.com', object(Database, 'orders')],
])('the contents of a terminating $kind return only if that exists afterwards', (kind, name, content) => {
  const ending = object(kind, name, { metadata: { deletionTimestamp } });
  const saved = [ending, content];
  expect(restore({ saved })(content)).toBeUndefined();
  expect(
    restore({ saved, now: [object(kind, name, { metadata: { uid: 'later' } })] })(content),
  ).toBeUndefined();
  expect(restore({ saved, now: [object(kind, name)] })(content)).toEqual(content);
  expect(restore({ saved, isNewCluster: true })(content)).toEqual(content);
});
