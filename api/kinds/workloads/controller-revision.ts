/**
 * ControllerRevision (apps/v1): a revision of a StatefulSet or DaemonSet, retained for rollback. `data` is a
 * patch that rolls the workload back to this revision (controllers/workloads/kubernetes/revisions.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { controllerOf } from '../../meta/object-meta.ts';
import { requiredValue } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { atomic, count, objectShape, opaqueObject, optional } from '../shapes.ts';

const description = 'A ControllerRevision is a revision of a workload, retained for rollback.';

const controllerRevisionShape = objectShape(names.ControllerRevision, description, {
  data: optional(atomic(opaqueObject('The serialized state of the revision. Immutable.'))),
  revision: {
    ...count('The revision number. The newest revision has the highest.', {
      maximum: 2 ** 63,
    }),
    default: 0,
  },
});

export type ControllerRevision = Static<typeof controllerRevisionShape>;

export const controllerRevisionKind = defineKind<ControllerRevision>({
  ...names.ControllerRevision,
  schema: controllerRevisionShape,
  columns: [
    nameColumn,
    textColumn('Controller', 'The workload that owns the revision.', (revision) => {
      const owner = controllerOf(revision);
      const group = owner?.apiVersion.split('/').slice(0, -1) ?? [];
      return owner ? `${[owner.kind.toLowerCase(), ...group].join('.')}/${owner.name}` : '<none>';
    }),
    integerColumn('Revision', 'The revision number.', ({ revision }) => revision),
    ageColumn,
  ],
  strategy: { validate: dataCauses },
});

function dataCauses({ data }: ControllerRevision, old?: ControllerRevision): Cause[] {
  if (data === undefined) return [requiredValue('data', 'data is mandatory')];
  if (!old || isDeepStrictEqual(data, old.data)) return [];
  return [{ field: 'data', message: 'Invalid value: field is immutable' }];
}
