/** StorageClass (storage.k8s.io/v1): how and when volumes are provisioned for claims. */

import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { unsupported } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { changedFields, type Rule, rules } from '../field-rules.ts';
import { exactlyOneOf } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  closedObject,
  flag,
  list,
  objectShape,
  optional,
  stringMap,
  text,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';
import { among, keys, maxItems, maxLength, qualifiedName, unique } from '../value-rules.ts';
import { directoryClassCauses, directoryProvisioner } from './directory-volume.ts';
import { encryptedParameter, encryptsVolumes } from './encrypted-volume.ts';
import { reclaimPolicyShape } from './persistent-volume.ts';
import { defaultClassAnnotation, isBuiltInProvisioner, localProvisioner } from './volume-names.ts';
import { sizeLimitParameter, sizeLimits } from './volume-size.ts';

const storageClassShape = objectShape(
  names.StorageClass,
  'A StorageClass defines how and when volumes are provisioned for claims.',
  {
    provisioner: text(
      `The volume provisioner. ${localProvisioner} creates a directory on the node of the first task that uses the claim. ${directoryProvisioner} creates a subdirectory in a directory that all nodes have mounted. kubernetes.io/no-provisioner binds only existing volumes. Other names need an external provisioner that runs in the cluster.`,
      { minLength: 1 },
    ),
    parameters: optional(
      stringMap(
        `Provisioner-specific parameters. For ${localProvisioner}, ${sizeLimitParameter} is hard (the default: each volume gets its own file system) or soft (a plain directory), and ${encryptedParameter}: "true" encrypts each new volume.`,
      ),
    ),
    reclaimPolicy: withDefault(unsetDiffersFromEmpty(reclaimPolicyShape), 'Delete'),
    volumeBindingMode: withDefault(
      exactlyOneOf(
        ['Immediate', 'WaitForFirstConsumer'],
        'Controls when a claim is bound to a volume: as soon as the claim is created (Immediate), or when a task first uses it (WaitForFirstConsumer).',
      ),
      'Immediate',
    ),
    mountOptions: optional(
      list(
        text('A mount option.'),
        'Mount options for volumes of this class. Gantry stores this field for external provisioners.',
      ),
    ),
    allowedTopologies: optional(
      list(
        closedObject({
          matchLabelExpressions: optional(
            list(
              closedObject({
                key: text('A node label.'),
                values: list(text('A label value.'), 'The values that the label may have.', { minItems: 1 }),
              }),
              'The requirements that a node must all meet.',
            ),
          ),
        }),
        'The topologies in which volumes may be provisioned by an external provisioner.',
      ),
    ),
    allowVolumeExpansion: optional(
      flag('Whether users may raise the storage request of a bound claim of this class.'),
    ),
  },
);

export type StorageClass = Static<typeof storageClassShape>;

export const provisionerName = (name: string) => qualifiedName(name.toLowerCase());

export const parameterRules: Rule = [
  maxItems(512),
  keys((key: string) => key === '' && 'a key may not be empty'),
  (parameters: object) => maxLength(256 * 1024)(Object.entries(parameters).flat().join('')),
];

const classCauses = rules<StorageClass>({
  provisioner: provisionerName,
  parameters: parameterRules,
  reclaimPolicy: among('Delete', 'Retain'),
  allowedTopologies: [
    unique(),
    {
      '[]': { 'matchLabelExpressions!': [unique('key'), { '[]': { key: qualifiedName, values: unique() } }] },
    },
  ],
});

export const storageClassKind = defineKind<StorageClass>({
  ...names.StorageClass,
  schema: storageClassShape,
  columns: [
    { ...nameColumn, cell: nameCell },
    textColumn('Provisioner', 'The provisioner that creates the volumes.', ({ provisioner }) => provisioner),
    textColumn(
      'ReclaimPolicy',
      'What happens to a volume when its claim is deleted.',
      ({ reclaimPolicy }) => reclaimPolicy,
    ),
    textColumn(
      'VolumeBindingMode',
      'Controls when a PersistentVolumeClaim of this class is bound to a volume.',
      ({ volumeBindingMode }) => volumeBindingMode,
    ),
    textColumn(
      'AllowVolumeExpansion',
      'Whether volumes may be expanded.',
      ({ allowVolumeExpansion = false }) => String(allowVolumeExpansion),
    ),
    ageColumn,
  ],
  strategy: {
    validate: (storageClass, old) => [
      ...classCauses(storageClass),
      ...bindingCauses(storageClass),
      ...directoryClassCauses(storageClass),
      ...(old ? [] : [...parameterCauses(storageClass), ...encryptionCauses(storageClass)]),
      ...changedFields(storageClass, old, [
        'provisioner',
        'parameters',
        'reclaimPolicy',
        'volumeBindingMode',
      ]),
    ],
    warnings: (storageClass) => [
      ...parameterWarnings(storageClass),
      ...(['mountOptions', 'allowedTopologies'] as const).flatMap((field) =>
        storageClass.provisioner === localProvisioner && storageClass[field]?.length
          ? [`${field}: has no effect with provisioner ${localProvisioner}`]
          : [],
      ),
    ],
  },
});

function nameCell({ metadata: { name, annotations = {} } }: StorageClass): string {
  return annotations[defaultClassAnnotation] === 'true' ? `${name} (default)` : name;
}

/**
 * Requires the binding mode WaitForFirstConsumer for local volumes. A local volume pins its tasks to one
 * node. If the volume were created before scheduling, the tasks might not fit on that node.
 */
function bindingCauses({ provisioner, volumeBindingMode }: StorageClass): Cause[] {
  if (provisioner !== localProvisioner || volumeBindingMode === 'WaitForFirstConsumer') return [];
  const message = `must be WaitForFirstConsumer with provisioner ${localProvisioner}`;
  return [{ field: 'volumeBindingMode', message }];
}

function parameterCauses({ provisioner, parameters = {} }: StorageClass): Cause[] {
  const limit = parameters[sizeLimitParameter] ?? 'hard';
  return provisioner !== localProvisioner || sizeLimits.some((known) => known === limit)
    ? []
    : [unsupported(`parameters[${sizeLimitParameter}]`, limit, sizeLimits)];
}

function encryptionCauses({ provisioner, parameters = {} }: StorageClass): Cause[] {
  const [field, value = 'false'] = [`parameters[${encryptedParameter}]`, parameters[encryptedParameter]];
  if (value === 'false') return [];
  if (value !== 'true') return [unsupported(field, value, ['true', 'false'])];
  if (provisioner !== localProvisioner) {
    const message = `only the provisioner ${localProvisioner} encrypts volumes; for ${provisioner}, use the encryption of its own storage`;
    return [{ field, message }];
  }
  const message = `cannot be combined with ${sizeLimitParameter}: soft, because an encrypted volume has a file system of its own`;
  return parameters[sizeLimitParameter] === 'soft' ? [{ field, message }] : [];
}

/** Warns of parameters such as `encrypted`, which CSI drivers know and Gantry's own provisioners do not. */
function parameterWarnings({ provisioner, parameters = {} }: StorageClass): string[] {
  if (!isBuiltInProvisioner(provisioner)) return [];
  const isEncrypted = encryptsVolumes({ parameters });
  return Object.keys(parameters).flatMap((name) => {
    if (name === encryptedParameter || name === sizeLimitParameter) return [];
    const ignored = `parameters[${name}]: has no effect`;
    if (!isEncrypted && /encrypt/i.test(name))
      return `${ignored}, so the volumes are not encrypted; ${localProvisioner} has the parameter ${encryptedParameter}`;
    if (provisioner !== localProvisioner) return [];
    return `${ignored} with provisioner ${localProvisioner}${isEncrypted ? ", which generates each volume's key" : ''}`;
  });
}
