/**
 * ReferenceGrant (gateway.networking.k8s.io/v1): allows objects in other namespaces to reference objects in
 * the grant's namespace.
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, describedObject, list, objectShape, optional } from '../shapes.ts';
import { group, kind, namespace, objectName } from './reference-shapes.ts';

const description =
  'A ReferenceGrant allows objects in other namespaces to reference objects in this namespace.';

const referenceGrantShape = objectShape(names.ReferenceGrant, description, {
  spec: describedObject('The cross-namespace references to allow.', {
    from: list(
      closedObject({
        group: group(),
        kind: kind(),
        namespace: { ...namespace, description: 'The namespace of the referencing objects.' },
      }),
      'The kinds and namespaces of the objects that may reference objects in this namespace.',
      { minItems: 1, maxItems: 16 },
    ),
    to: list(
      closedObject({
        group: group(),
        kind: kind(),
        name: optional({
          ...objectName,
          description: 'The name of the object. If unset, all objects of the kind may be referenced.',
        }),
      }),
      'The objects in this namespace that may be referenced.',
      { minItems: 1, maxItems: 16 },
    ),
  }),
});

export type ReferenceGrant = Static<typeof referenceGrantShape>;

export const referenceGrantKind = defineKind<ReferenceGrant>({
  ...names.ReferenceGrant,
  schema: referenceGrantShape,
  storageVersion: names.ReferenceGrant.version,
  earlierVersions: ['v1beta1'],
  columns: [nameColumn, ageColumn],
  strategy: {},
});
