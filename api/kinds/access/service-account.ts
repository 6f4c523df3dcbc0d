/**
 * ServiceAccount (core/v1): an identity for programs. Its tokens are issued on request (`kubectl create
 * token`).
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { choice, closedObject, list, objectReferenceShape, objectShape, optional, text } from '../shapes.ts';

const secretShape = closedObject({ name: optional(text('Name of the Secret, in the same namespace.')) });

const serviceAccountShape = objectShape(
  names.ServiceAccount,
  'A ServiceAccount is an identity for programs that call the API.',
  {
    secrets: optional(
      list(objectReferenceShape, 'The Secrets associated with this service account.', { mapKeys: ['name'] }),
    ),
    imagePullSecrets: optional(list(secretShape, 'Secrets to pull images with.')),
    automountServiceAccountToken: optional(
      choice(
        'If false, no API token is mounted into tasks that use this account, unless the task overrides this.',
      ),
    ),
  },
);

export type ServiceAccount = Static<typeof serviceAccountShape>;

export const serviceAccountKind = defineKind<ServiceAccount>({
  ...names.ServiceAccount,
  schema: serviceAccountShape,
  columns: [
    nameColumn,
    integerColumn(
      'Secrets',
      'The number of entries in the `secrets` list of the ServiceAccount.',
      ({ secrets = [] }) => secrets.length,
    ),
    ageColumn,
  ],
  strategy: {
    applyDefaults: (account) => {
      // A reference can only be to a Secret in the same namespace, so only its name counts.
      account.secrets &&= account.secrets.map(({ name }) => (name ? { name } : {}));
    },
  },
});
