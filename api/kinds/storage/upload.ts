/**
 * An Upload holds a tar.gz archive, or a part of one, for `upload` volumes. `gantry run` creates Uploads, node
 * agents read them, and the API server deletes those that nothing uses (reconcilers/unused-uploads.ts).
 *
 * Uploads are large, so no component watches them and they have no history (docs/design/0076).
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { forbidden, objectNameCauses } from '../causes.ts';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { list, objectShape, optional, text } from '../shapes.ts';
import { maxPartBytes, maxParts, unusedUploadMs } from '../tasks/upload-volume.ts';
import { isBase64 } from './config-map.ts';

const description = `Files that gantry run sent to the cluster, for volumes of the type upload. The API server deletes an Upload that no unfinished job or task has used for ${unusedUploadMs / 60_000} minutes.`;

const uploadShape = objectShape(names.Upload, description, {
  data: optional(
    text('A tar.gz archive, or a part of one, in base64. Cannot be changed.', {
      maxLength: (maxPartBytes / 3) * 4,
    }),
  ),
  parts: optional(
    list(
      text('The name of an Upload in the same namespace.'),
      'For a larger archive, the Uploads whose data forms the archive, in order. Cannot be changed.',
      { maxItems: maxParts },
    ),
  ),
});

export type Upload = Static<typeof uploadShape>;

export const uploadKind = defineKind<Upload>({
  ...names.Upload,
  schema: uploadShape,
  columns: [
    nameColumn,
    integerColumn('Bytes', 'The size of the data in this object.', ({ data = '' }) =>
      Buffer.byteLength(data, 'base64'),
    ),
    integerColumn(
      'Parts',
      'The number of other Uploads that hold the data.',
      ({ parts = [] }) => parts.length,
    ),
    ageColumn,
  ],
  strategy: { validate: (upload, old) => [...contentCauses(upload, old), ...ownershipCauses(upload)] },
});

function contentCauses({ data, parts }: Upload, old: Upload | undefined): Cause[] {
  if (old)
    return [
      ...(data === old.data ? [] : [forbidden('data', 'field is immutable')]),
      ...(isDeepStrictEqual(parts, old.parts) ? [] : [forbidden('parts', 'field is immutable')]),
    ];
  if (!data === !parts?.length) return [{ field: 'data', message: 'specify exactly one of data and parts' }];
  return [
    ...causeIf('data', isBase64(data ?? '') ? undefined : 'must be base64'),
    ...(parts ?? []).flatMap((name, index) => objectNameCauses(name, `parts[${index}]`)),
  ];
}

/** The garbage collector does not watch Uploads, so it would never act on an owner. */
function ownershipCauses({ metadata }: Upload): Cause[] {
  return metadata.ownerReferences?.length
    ? [forbidden('metadata.ownerReferences', 'an Upload has no owners; it is deleted when nothing uses it')]
    : [];
}
