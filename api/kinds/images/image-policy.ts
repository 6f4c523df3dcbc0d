/** An ImagePolicy requires cosign signatures on images. api/server/admission/image-policies enforces it. */
import { createPublicKey, X509Certificate } from 'node:crypto';
import type { Static } from 'typebox';
import { tryOrUndefined } from '../../../lib/errors.ts';
import type { Cause } from '../../meta/api-error.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { validateSelector } from '../selector-rules.ts';
import {
  describedObject,
  flag,
  labelSelectorShape,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { patternError } from './image-patterns.ts';

const description =
  'An ImagePolicy requires a cosign signature on the images that it matches, and pins tasks to the verified digest.';

const specShape = describedObject('The images to verify, and the keys to trust.', {
  images: list(
    text('A pattern.', { maxLength: 255 }),
    'Patterns for the registry and repository, such as `ghcr.io/acme/**`. `*` matches within one path segment, and `**` across segments. The pattern `**` also refuses containers without an image, except in kube-system.',
    { minItems: 1, maxItems: 64 },
  ),
  namespaceSelector: optional({
    ...labelSelectorShape,
    description: 'The namespaces in which the policy applies. Defaults to all.',
  }),
  publicKeys: list(
    text('A public key.', { maxLength: 4096 }),
    'ECDSA P-256 or RSA public keys in PEM format, as in cosign.pub. A signature by any one of them is enough.',
    { minItems: 1, maxItems: 16 },
  ),
  mode: withDefault(
    oneOf(
      ['Enforce', 'Warn'],
      'Enforce refuses unverified images and pins the others. Warn only returns a warning.',
    ),
    'Enforce',
  ),
  registryCA: optional(
    text(
      "CA certificates in PEM format to trust for the registries, in addition to those of the API server's machine.",
    ),
  ),
  plainHTTP: optional(
    flag(
      'Whether to use HTTP instead of HTTPS for the registries that the patterns name without a wildcard.',
    ),
  ),
});

const imagePolicyShape = objectShape(names.ImagePolicy, description, { spec: specShape });

export type ImagePolicy = Static<typeof imagePolicyShape>;

export const imagePolicyKind = defineKind<ImagePolicy>({
  ...names.ImagePolicy,
  schema: imagePolicyShape,
  columns: [
    nameColumn,
    textColumn('Mode', 'Enforce or Warn.', ({ spec }) => spec.mode),
    textColumn('Images', 'The image patterns.', ({ spec }) => spec.images.join(',')),
    ageColumn,
  ],
  strategy: {
    validate: ({ spec }) => [
      ...spec.images.flatMap((pattern, index) => invalid(`spec.images[${index}]`, patternError(pattern))),
      ...spec.publicKeys.flatMap((key, index) => invalid(`spec.publicKeys[${index}]`, keyError(key))),
      ...invalid('spec.registryCA', spec.registryCA && certificateError(spec.registryCA)),
      ...invalid('spec.plainHTTP', plainHttpError(spec)),
      ...validateSelector(spec.namespaceSelector, 'spec.namespaceSelector'),
    ],
  },
});

function invalid(field: string, problem: string | undefined): Cause[] {
  return problem ? [{ field, message: `Invalid value: ${problem}` }] : [];
}

function plainHttpError({ plainHTTP, images }: ImagePolicy['spec']): string | undefined {
  if (!plainHTTP || images.some((pattern) => /^[^*/]+\//.test(pattern))) return undefined;
  return 'needs a pattern that names its registry without a wildcard, such as registry.example:5000/**';
}

function keyError(pem: string): string | undefined {
  const malformed = 'must be one public key in PEM format, such as the content of cosign.pub';
  // createPublicKey would also accept a private key, and ignore a second key.
  if (!/^-----BEGIN PUBLIC KEY-----[^-]+-----END PUBLIC KEY-----$/.test(pem.trim())) return malformed;
  try {
    const { asymmetricKeyType, asymmetricKeyDetails: { namedCurve, modulusLength = 0 } = {} } =
      createPublicKey(pem);
    const isSupported = namedCurve === 'prime256v1' || (asymmetricKeyType === 'rsa' && modulusLength >= 2048);
    return isSupported ? undefined : 'must be an ECDSA P-256 key, or an RSA key of at least 2048 bits';
  } catch {
    return malformed;
  }
}

function certificateError(pem: string): string | undefined {
  return tryOrUndefined(() => new X509Certificate(pem)) ? undefined : 'must be certificates in PEM format';
}
