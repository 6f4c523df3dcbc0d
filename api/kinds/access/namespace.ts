/**
 * Namespace (core/v1): a scope for names. Deleting a namespace first deletes its contents (finalizer
 * `kubernetes`).
 */
import type { Static } from 'typebox';
import Type from 'typebox';
import { causeIf } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { isQuantity, wholeUnits } from '../../meta/quantity.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { rules } from '../field-rules.ts';
import { anyConditionsShape } from '../kubernetes-shapes.ts';
import { names, namespaceFinalizer } from '../names.ts';
import { closedObject, objectShape, oneOf, optional, withDefault } from '../shapes.ts';
import { qualifiedName } from '../value-rules.ts';

const namespaceShape = objectShape(
  names.Namespace,
  'A Namespace provides a scope in which object names are unique.',
  {
    spec: withDefault(closedObject({ finalizers: optional(Type.Array(Type.String())) }), {}),
    status: withDefault(
      closedObject({
        phase: optional(
          oneOf(
            ['Active', 'Terminating'],
            'The phase of the namespace: Terminating from the time its deletion is requested until it is empty; otherwise Active.',
          ),
        ),
        conditions: optional(anyConditionsShape),
      }),
      {},
    ),
  },
);

export type Namespace = Static<typeof namespaceShape>;

export { namespaceFinalizer };

/** Annotation on Namespace, set by administrators. Limits the stored size of its objects, such as `2Gi`. */
export const storageLimitAnnotation = 'gantry.dev/storage-limit';

const specCauses = rules<Namespace['spec']>({
  'finalizers[]': (name: string) =>
    qualifiedName(name) ||
    (!name.includes('/') &&
      name !== 'kubernetes' &&
      'must be kubernetes, or have a domain, as example.com/cleanup does'),
});

export const namespaceKind = defineKind<Namespace>({
  ...names.Namespace,
  schema: namespaceShape,
  // As in Kubernetes, no single request can delete every namespace.
  verbs: ['create', 'delete', 'get', 'list', 'patch', 'update', 'watch'],
  selectableFields: { 'status.phase': ({ status }) => status.phase },
  columns: [
    nameColumn,
    textColumn('Status', 'Active or Terminating.', ({ metadata }) =>
      metadata.deletionTimestamp ? 'Terminating' : 'Active',
    ),
    ageColumn,
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    applyDefaults: (draft, old) => {
      draft.status.phase ??= 'Active';
      // Clients expect this entry. The namespace controller does not wait for it, but for every other one.
      const { finalizers = [] } = draft.spec;
      if (!old && !finalizers.includes('kubernetes')) draft.spec.finalizers = [...finalizers, 'kubernetes'];
      draft.metadata.labels = {
        ...draft.metadata.labels,
        'kubernetes.io/metadata.name': draft.metadata.name,
      };
      keepFinalizer(draft.metadata, namespaceFinalizer);
    },
    validate: ({ metadata, spec }, old) => {
      const limit = metadata.annotations?.[storageLimitAnnotation];
      return [
        ...(old ? [] : specCauses(spec, 'spec')),
        ...causeIf(
          `metadata.annotations[${storageLimitAnnotation}]`,
          limit !== undefined &&
            !(isQuantity(limit) && wholeUnits(limit) > 0) &&
            `Invalid value: ${JSON.stringify(limit)}: must be a positive quantity, such as 2Gi`,
        ),
      ];
    },
    applyStatusDefaults: ({ status }) => {
      status.phase ??= 'Active';
    },
    validateStatus: ({ metadata, status }) => {
      const phase = metadata.deletionTimestamp === undefined ? 'Active' : 'Terminating';
      return causeIf(
        'status.phase',
        status.phase !== phase && `must be ${phase}, to match metadata.deletionTimestamp`,
      );
    },
    beginDeletion: (namespace) => {
      delete namespace.metadata.deletionGracePeriodSeconds;
      namespace.status = { ...namespace.status, phase: 'Terminating' };
    },
  },
});
