/** The spec of a PersistentVolumeClaim, which claims share with the claim templates of jobs and ephemeral volumes. */

import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { requiredValue } from '../causes.ts';
import { exactText } from '../kubernetes-shapes.ts';
import {
  atomic,
  describedObject,
  labelSelectorShape,
  list,
  oneOf,
  optional,
  quantities,
  text,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';

const modes = ['ReadWriteOnce', 'ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOncePod'] as const;
export type AccessMode = (typeof modes)[number];

export const accessModesShape = list(
  oneOf(
    modes,
    'An access mode. With ReadWriteOnce, only tasks on one node can mount the volume. With ReadWriteOncePod, only one task can mount it.',
  ),
  'The ways in which the volume can be mounted.',
  { minItems: 1 },
);
export const volumeModeShape = withDefault(
  oneOf(
    ['Filesystem', 'Block'],
    'Only Filesystem is supported. A claim for a Block volume is not provisioned.',
  ),
  'Filesystem',
);

const sourceFields = {
  apiGroup: optional(exactText('The API group of the object. Unset for a PersistentVolumeClaim.')),
  kind: withDefault(text('The kind of the object.'), ''),
  name: withDefault(text('The name of the object.'), ''),
};

export const claimSpecShape = describedObject('The storage that the claim requests.', {
  accessModes: accessModesShape,
  resources: describedObject('The volume size that the claim requests.', {
    requests: quantities(
      'The minimum size of the volume, under the key storage. Raise it on a bound claim to expand the volume.',
    ),
    limits: optional(quantities('The maximum size of the volume. Stored but not used by Gantry.')),
  }),
  selector: optional(labelSelectorShape),
  storageClassName: optional(
    unsetDiffersFromEmpty(
      text('The StorageClass of the volume. Defaults to the class that is marked as the default.'),
    ),
  ),
  volumeMode: volumeModeShape,
  volumeName: optional(text('The PersistentVolume that the claim is bound to.')),
  dataSource: optional(
    atomic(
      describedObject(
        'The object in this namespace whose data fills the new volume: a PersistentVolumeClaim, a VolumeSnapshot or a VolumeBackup. The claim is Pending until the copy is complete.',
        sourceFields,
      ),
    ),
  ),
  dataSourceRef: optional(
    describedObject(
      'A reference to an object to populate the volume from, as a more general form of dataSource.',
      {
        ...sourceFields,
        namespace: optional(text("The namespace of the object, which must be the claim's own.")),
      },
    ),
  ),
  volumeAttributesClassName: optional(
    exactText(
      'The VolumeAttributesClass requested for the volume. Gantry stores this field for external provisioners and does not use it.',
    ),
  ),
});

/** Validates a claim's spec. `path` is the spec's field path in its object. */
export function claimSpecCauses(spec: Static<typeof claimSpecShape>, path: string): Cause[] {
  return storageCauses(spec.resources.requests['storage'], `${path}.resources.requests.storage`);
}

export function storageCauses(storage: string | undefined, field: string): Cause[] {
  if (storage === undefined) return [requiredValue(field)];
  return parseQuantity(storage).nano > 0n ? [] : [{ field, message: 'must be greater than 0' }];
}

export type ClaimSpec = Static<typeof claimSpecShape>;
