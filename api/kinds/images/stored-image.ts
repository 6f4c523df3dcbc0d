/**
 * A StoredImage lists the versions and tags of one image name in the cluster's registry. The API server writes
 * it when a client pushes or deletes a manifest (api/server/images).
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  flag,
  list,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';

export const maxVersions = 1000;
export const maxTags = 1000;
/** The most layers that a version lists, so that an image with `maxVersions` versions still fits in one object. */
export const maxLargeLayers = 10;

const description =
  "The versions of one image name in the cluster's registry. Tasks of the same namespace run them by that name. gantry build and pushes to the registry create and update the object.";

const digestPattern = { pattern: '^sha256:[a-f0-9]{64}$', expected: 'sha256: and 64 hexadecimal digits' };

const anySize = { maximum: Number.MAX_SAFE_INTEGER };

const versionShape = closedObject({
  digest: text('The digest of the manifest.', digestPattern),
  tags: optional(list(text('A tag.'), 'The tags that refer to this version.', { maxItems: maxTags })),
  configDigest: optional(
    text('The digest of the configuration, which is also called the image ID.', digestPattern),
  ),
  manifests: optional(
    list(
      text('The digest of a version.', digestPattern),
      'For a multi-platform image, the versions that it lists.',
    ),
  ),
  sizeBytes: count('The size of the compressed layers, the configuration and the manifest.', anySize),
  largeLayers: optional(
    list(
      closedObject({
        id: text("The first 32 digits of the layer's digest."),
        bytes: count('The compressed size.', anySize),
      }),
      'The largest layers. A quota counts each of them once, however many versions contain it.',
      { maxItems: maxLargeLayers },
    ),
  ),
  pushTime: time('When the version was last pushed.'),
});

const storedImageShape = objectShape(names.StoredImage, description, {
  repository: text('The image name without a tag, such as shop or team/shop.', { minLength: 1 }),
  versions: withDefault(list(versionShape, 'The versions, newest first.', { maxItems: maxVersions }), []),
  mirror: optional(
    flag(
      'Whether the versions are copies from the registry that the name refers to. Only then do nodes ask that registry for a tag that is not stored.',
    ),
  ),
});

export type StoredImage = Static<typeof storedImageShape>;
export type ImageVersion = Static<typeof versionShape>;

export const storedImageKind = defineKind<StoredImage>({
  ...names.StoredImage,
  schema: storedImageShape,
  columns: [
    nameColumn,
    textColumn('Repository', 'The image name.', ({ repository }) => repository),
    textColumn(
      'Tags',
      'The five newest tags.',
      ({ versions = [] }) =>
        versions
          .flatMap(({ tags = [] }) => tags)
          .slice(0, 5)
          .join(',') || '<none>',
    ),
    integerColumn(
      'Versions',
      'The number of versions, with or without tags.',
      ({ versions = [] }) => versions.length,
    ),
    ageColumn,
  ],
  strategy: {},
});
