/** BackupTarget: a directory or an S3 bucket that holds the restic repositories of volume backups. */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { isPlainPath } from '../../meta/names.ts';
import { bucketFields, bucketUrlProblem } from '../bucket.ts';
import { forbidden } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  describedObject,
  flag,
  list,
  objectShape,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { conditionColumn, nameCauses } from './backup-fields.ts';

const specShape = describedObject(
  'Where backups are stored. Set either directory or s3. The spec is immutable.',
  {
    directory: optional(
      describedObject('A directory that all nodes share at the same path, such as a mounted NFS export.', {
        path: text('The absolute path of an existing directory.', { maxLength: 1024 }),
      }),
    ),
    s3: optional(
      describedObject('A bucket of an S3-compatible service.', {
        ...bucketFields,
        instanceRole: optional(
          flag(
            "If true, restic gets its credentials from the instance metadata service of its node, and the Secret needs no keys. Data tasks then use the node's network.",
          ),
        ),
      }),
    ),
    secretName: text(
      'The Secret in kube-system with the key `password`, which encrypts the backups. For S3, it also has the keys `accessKeyId` and `secretAccessKey`, and can have `sessionToken`, `ca.crt`, `httpsProxy`, `httpProxy` and `noProxy`.',
    ),
  },
);

const statusShape = describedObject('Whether nodes can open the target.', {
  repositoryId: optional(text('The ID of the empty restic repository by which nodes recognize the target.')),
  checkedNodes: optional(list(text('The name of a node.'), 'The nodes that have opened the target.')),
  secretVersion: optional(text('The resourceVersion of the Secret that the Ready condition is based on.')),
  conditions: optional(conditionsShape),
});

const description =
  'A directory or an S3 bucket that stores the encrypted volume backups of all namespaces. Deleting it deletes no data.';

const targetShape = objectShape(names.BackupTarget, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type BackupTarget = Static<typeof targetShape>;

export const backupTargetKind = defineKind<BackupTarget>({
  ...names.BackupTarget,
  schema: targetShape,
  columns: [
    nameColumn,
    textColumn(
      'Location',
      'The path of the directory, or the URL of the bucket.',
      ({ spec }) => spec.directory?.path ?? spec.s3?.url,
    ),
    conditionColumn('Ready', 'Ready', 'status'),
    conditionColumn('Reason', 'Ready', 'reason'),
    ageColumn,
    conditionColumn('Message', 'Ready', 'message'),
  ],
  strategy: { validate: targetCauses },
});

function targetCauses({ spec }: BackupTarget, old?: BackupTarget): Cause[] {
  const { directory, s3, secretName } = spec;
  const isPathWrong = directory !== undefined && (!isPlainPath(directory.path) || directory.path === '/');
  return [
    ...causeIf('spec', !directory === !s3 && 'must specify exactly one of directory and s3'),
    ...causeIf('spec.directory.path', isPathWrong && 'must be an absolute path below /, without ".."'),
    ...causeIf('spec.s3.url', s3 && bucketUrlProblem(s3.url)),
    ...nameCauses(secretName, 'spec.secretName'),
    ...(old && !isDeepStrictEqual(spec, old.spec)
      ? [forbidden('spec', 'is immutable; delete the target, which keeps its data, and create it again')]
      : []),
  ];
}
