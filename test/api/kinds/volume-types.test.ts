/** Pins the security decisions of the volume types, so that a change to a declaration cannot go unnoticed. */
import { describe, expect, it } from 'vitest';
import { type PersistentVolume, persistentVolumeKind } from '../../../api/kinds/storage/persistent-volume.ts';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import type { Volume } from '../../../api/kinds/tasks/task-volumes.ts';
import { nfsCauses } from '../../../api/kinds/tasks/volume-types/nfs.ts';
import { inlineTypes, persistentSourceOf } from '../../../api/kinds/tasks/volume-types/volume-types.ts';
import { securityViolations } from '../../../api/server/admission/security-level.ts';
import { loadedAtStart } from '../../structure/source-imports.ts';
import { textOf } from '../../structure/source-tree.ts';

describe.each(['baseline', 'restricted'] as const)('the level %s', (level) => {
  const refused = (volume: object): string[] =>
    securityViolations(level, { containers: [], volumes: [volume as Volume] }, 'spec').map(
      ({ field }) => field,
    );

  it('allows exactly these volume types', () => {
    expect([...inlineTypes.keys()].filter((type) => refused({ [type]: {} }).length === 0).sort()).toEqual([
      'configMap',
      'csi',
      'downwardAPI',
      'emptyDir',
      'ephemeral',
      'foreign',
      'image',
      'persistentVolume',
      'persistentVolumeClaim',
      'projected',
      'secret',
      'upload',
    ]);
  });

  it('refuses a forbidden source that follows an allowed one in the same volume', () => {
    expect(refused({ emptyDir: {}, hostPath: { path: '/' } })).toEqual(['spec.volumes[0].hostPath']);
  });
});

it("a node may read the Secrets of a task's secret, projected and csi volumes", () => {
  const volumes = [
    { secret: { secretName: 'a' } },
    { projected: { sources: [{ secret: { name: 'b' } }, { configMap: { name: 'map' } }] } },
    { csi: { driver: 'd', nodePublishSecretRef: { name: 'c' } } },
    { configMap: { name: 'map' } },
    { upload: { name: 'files' } },
    { persistentVolumeClaim: { claimName: 'data' } },
  ] as Volume[];
  expect(taskReferences({ containers: [], volumes })).toEqual({
    secrets: new Set(['a', 'b', 'c']),
    configMaps: new Set(['map']),
  });
});

it.each([
  ['csi', ['nodeStageSecretRef', 'nodePublishSecretRef', 'nodeExpandSecretRef']],
  ['cephfs', ['secretRef']],
  ['nfs', []],
  ['hostPath', []],
  ['local', []],
  ['iscsi', []],
])('of the Secrets of a %s PersistentVolume, a node may read %j', (type, readable) => {
  const fields = [
    'secretRef',
    'nodeStageSecretRef',
    'nodePublishSecretRef',
    'nodeExpandSecretRef',
    'controllerPublishSecretRef',
    'controllerExpandSecretRef',
  ];
  const found = persistentSourceOf({ [type]: Object.fromEntries(fields.map((field) => [field, field])) });
  expect(found?.type.nodeSecrets(found.source) ?? []).toEqual(readable);
});

it.each([
  ['fd00::1', true],
  ['[::ffff:10.0.0.1]', true],
  ['10.0.0.1:2049', false],
  ['fe80::1%eth0', false],
  ['::1]/[', false],
  ['1::2::3', false],
])('whether %s is a valid NFS server is %s', (server, isValid) => {
  expect(nfsCauses({ server, path: '/' }, 'nfs').length === 0).toBe(isValid);
});

it.each([
  ['cephfs', ['spec.mountOptions: has no effect on a cephfs volume']],
  ['local', ['spec.mountOptions: has no effect on a local volume']],
  ['nfs', []],
  ['csi', []],
])('mount options on a %s volume give the warnings %j', (type, warnings) => {
  const volume = { spec: { [type]: {}, mountOptions: ['ro'] } } as unknown as PersistentVolume;
  expect(persistentVolumeKind.strategy.warnings?.(volume)).toEqual(warnings);
});

it('the declarations import no package and no module of Node.js, so a browser can load them', () => {
  const loaded = loadedAtStart('api/kinds/tasks/volume-types/volume-types.ts');
  expect(loaded).toContain('api/kinds/tasks/volume-types/nfs.ts');
  expect(loaded.filter((file) => /^import (?!type )[^;]*from '[^.]/m.test(textOf(file)))).toEqual([]);
});
