/**
 * Applies ImagePolicies to a write, after mutating webhooks and validation (design 0095).
 *
 * Invariant: a task gets an image that an enforced policy matches only with a verified digest. Templates are
 * checked so that their authors see a refusal, but never changed, so pinning starts no rollout.
 */

import { messageOf } from '../../../../lib/errors.ts';
import { canonicalName, isCatchAll, matchesImage } from '../../../kinds/images/image-patterns.ts';
import { names, systemNamespace } from '../../../kinds/names.ts';
import type { ImagePolicy } from '../../../kinds/resources.ts';
import { type ImageName, parseReference } from '../../../kinds/tasks/image-reference.ts';
import type { TaskSpec } from '../../../kinds/tasks/task.ts';
import { hasReason } from '../../../meta/api-error.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { Call } from '../../call.ts';
import { kindId } from '../../objects/keys.ts';
import { forbiddenWrite } from '../../objects/object-lifecycle.ts';
import { componentNames } from '../../user.ts';
import { taskSpecsOf, workloadSpecsOf } from '../job-specs.ts';
import { selectsNamespace } from '../previews.ts';
import { admitStoredImages } from '../stored-images.ts';
import { artifactImagesOf } from '../workflow-artifacts.ts';
import { type ImageUse, imageUses } from './image-uses.ts';
import { pullSecretsOf } from './pull-secrets.ts';

type SpecImage = ImageUse & { spec: TaskSpec };

const maxReferenceLength = 1024;

const writesTask = ({ served }: Call): boolean => kindId(served.kind) === kindId(names.Task);
const isController = ({ user }: Call): boolean => user.name === componentNames.controllers;

export function needsImageCheck(call: Call): boolean {
  const { backend, path } = call;
  if (backend.cache.kind(names.ImagePolicy).size === 0) return false;
  if (path.subresource !== undefined) return path.subresource === 'ephemeralcontainers';
  // Skip a template that a controller copies. Its tasks are checked, and the controller reports a refusal and retries.
  return writesTask(call) || !isController(call);
}

/** Verifies the images that the write adds, and pins those of a task. Throws ApiError Forbidden. */
export async function admitSignedImages(call: Call, object: AnyObject, old?: AnyObject): Promise<void> {
  const identity = ({ owner, image = '' }: ImageUse): string =>
    writesTask(call) ? `${owner} ${image}` : image;
  const known = new Set(old && imagesOf(call, old).map(identity));
  const added = imagesOf(call, object).filter((use) => !known.has(identity(use)));
  if (added.length === 0) return;
  const { cache } = call.backend;
  // Wait for the cache, because the namespace or a pull secret may just have been written through another API server.
  if (!isController(call) || !cache.kind(names.Namespace).get(call.path.namespace ?? ''))
    await cache.waitUntilCurrent();
  const policies = policiesOf(call).filter(({ spec }) => spec.mode === 'Enforce' || !isController(call));
  const admitted = new Map<string, string>();
  for (const use of added) {
    if (use.image === undefined) {
      for (const policy of policies) checkImageless(call, { object, use, policy });
      continue;
    }
    let image = admitted.get(use.image);
    if (image === undefined) {
      image = use.image;
      // Each policy sees the digest that the previous one verified, even if the tag moves in between.
      for (const policy of policies) image = await applyPolicy(call, { object, use, policy }, image);
      admitted.set(use.image, image);
    }
    if (writesTask(call)) use.set(image);
  }
  // Pinning changed the image references, which are the keys of the stored-images annotation, so recompute it.
  if (writesTask(call)) admitStoredImages(call, object, old);
}

/** Keeps a task's digests when its manifest is applied again, so that no container restarts. Mutates `proposed`. */
export function keepPinnedDigests(call: Call, proposed: AnyObject, old: AnyObject): void {
  const before = new Map(imageUses(old.spec).map(({ owner, image }) => [owner, image]));
  for (const use of imageUses(proposed.spec)) {
    const pinned = before.get(use.owner);
    if (use.image === undefined || !pinned?.startsWith(`${use.image}@`)) continue;
    const name = nameOf(pinned);
    // Keep the digest only if a policy covers the image. Otherwise the user wrote the digest, and may remove it.
    if (name && policiesOf(call).some((policy) => covers(policy, name))) use.set(pinned);
  }
}

function nameOf(image: string): ImageName | undefined {
  return image.length > maxReferenceLength ? undefined : parseReference(image);
}

function covers({ spec }: ImagePolicy, name: ImageName): boolean {
  return spec.images.some((pattern) => matchesImage(pattern, canonicalName(name)));
}

/** The placeholder tasks of a Reservation only hold capacity, so they need no image. */
const isPlaceholder = ({ spec, image }: SpecImage): boolean =>
  spec.reservation !== undefined && image === undefined;

function imagesOf({ served }: Call, object: AnyObject): SpecImage[] {
  const kind = kindId(served.kind);
  const written = [...taskSpecsOf(kind, object), ...workloadSpecsOf(kind, object)].flatMap(({ spec, path }) =>
    imageUses(spec)
      .map((use) => ({ ...use, spec, field: `${path}.${use.field}` }))
      .filter((use) => !isPlaceholder(use)),
  );
  // Admission pins images only in a Task, so it never calls `set` for the artifact image of a workflow.
  const added = artifactImagesOf(kind, object).map((use) => ({ ...use, owner: use.field, set: () => {} }));
  return [...written, ...added];
}

const asPolicy = (object: AnyObject): ImagePolicy => object as ImagePolicy;

function policiesOf(call: Call): ImagePolicy[] {
  return [...call.backend.cache.kind(names.ImagePolicy).list()]
    .map((cached) => cached.fact(asPolicy))
    .filter(({ spec }) => selectsNamespace(call, spec.namespaceSelector ?? {}, call.path.namespace ?? ''));
}

interface PolicyCheck {
  object: AnyObject;
  use: SpecImage;
  policy: ImagePolicy;
}

/** Reports a container without an image, except in kube-system: Gantry's ingress proxies and registry have no image. */
function checkImageless(call: Call, check: PolicyCheck): void {
  const { images, mode } = check.policy.spec;
  if (call.path.namespace !== systemNamespace && images.some(isCatchAll))
    report(call, check, {
      problem: "the node's programs cannot be verified; set a signed image",
      refuses: mode === 'Enforce',
    });
}

/** Returns the reference that a task should run. `image` has a digest if another policy has pinned it. */
async function applyPolicy(call: Call, check: PolicyCheck, image: string): Promise<string> {
  const { policy, use } = check;
  const { namespace = '' } = call.path;
  const isEnforced = policy.spec.mode === 'Enforce';
  const name = nameOf(image);
  if (!name) {
    // Report an invalid reference only for a task. A template may contain a placeholder that is substituted later.
    if (writesTask(call))
      report(call, check, { problem: 'it is not a valid image reference', refuses: isEnforced });
    return image;
  }
  if (!covers(policy, name)) return image;
  const { logins, problems } = pullSecretsOf(call.backend.cache, namespace, use.spec);
  try {
    const digest = await call.backend.verifyImage({ namespace, name, policy, logins });
    return isEnforced && name.digest === undefined ? `${image}@${digest}` : image;
  } catch (error) {
    const isDenied = hasReason(error, 'Unauthorized', 'Forbidden');
    const hint = isDenied ? `; ${problems[0] ?? 'check imagePullSecrets'}` : '';
    // Only warn if a workload's pull secret is missing, as it is often applied next. The tasks are verified anyway.
    const isEarly = isDenied && problems.length > 0 && !writesTask(call);
    report(call, check, { problem: messageOf(error) + hint, refuses: isEnforced && !isEarly });
    return image;
  }
}

function report(
  { served: { kind }, warnings }: Call,
  {
    object: {
      metadata: { name },
    },
    use,
    policy,
  }: PolicyCheck,
  { problem, refuses }: { problem: string; refuses: boolean },
): void {
  const subject =
    use.image === undefined
      ? 'a container without an image'
      : `image ${JSON.stringify(use.image.slice(0, maxReferenceLength))}`;
  // Keep only printable ASCII, because the problem may quote a registry, and warnings are sent as HTTP headers.
  const message =
    `${use.field}: ${subject} does not satisfy ImagePolicy "${policy.metadata.name}": ${problem}`.replace(
      /[^\x20-\x7e]/g,
      '?',
    );
  if (refuses)
    throw forbiddenWrite(kind, name, {
      why: message,
      causes: [{ field: use.field, message: problem, reason: 'FieldValueForbidden' }],
    });
  warnings.push(message);
}
