/**
 * Applies ImagePolicies to a write, after mutating webhooks and validation (design 0095).
 *
 * Invariant: a task gets an image that an enforced policy matches only with a verified digest. Templates are
 * checked so that their authors see a refusal, but never changed, so pinning starts no rollout.
 */

import { messageOf } from '../../../../lib/errors.ts';
import { canonicalName, matchesImage } from '../../../kinds/images/image-patterns.ts';
import { names } from '../../../kinds/names.ts';
import type { ImagePolicy } from '../../../kinds/resources.ts';
import { parseReference } from '../../../kinds/tasks/image-reference.ts';
import type { TaskSpec } from '../../../kinds/tasks/task.ts';
import { ApiError, hasReason } from '../../../meta/api-error.ts';
import { matchesLabels, requirementsOf } from '../../../meta/label-selector.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { Call } from '../../call.ts';
import { kindId } from '../../objects/keys.ts';
import { qualified } from '../../objects/object-lifecycle.ts';
import { componentNames } from '../../user.ts';
import { taskSpecsOf, workloadSpecsOf } from '../job-specs.ts';
import { admitStoredImages } from '../stored-images.ts';
import { type ImageUse, imageUses } from './image-uses.ts';
import { pullSecretsOf } from './pull-secrets.ts';

type SpecImage = ImageUse & { spec: TaskSpec };

const maxReferenceLength = 1024;
const templateKinds = new Set(
  [
    names.Job,
    names.CronJob,
    names.Workflow,
    names.WorkflowTemplate,
    names.CronWorkflow,
    names.Deployment,
    names.FleetDeployment,
    names.ReplicaSet,
    names.ReplicationController,
    names.StatefulSet,
    names.DaemonSet,
    names.BatchJob,
    names.BatchCronJob,
  ].map(kindId),
);

export const writesTask = ({ served }: Call): boolean => kindId(served.kind) === kindId(names.Task);
const isController = ({ user }: Call): boolean => user.name === componentNames.controllers;

export function needsImageCheck(call: Call): boolean {
  const { backend, served, path } = call;
  if (backend.cache.kind(names.ImagePolicy).size === 0) return false;
  if (path.subresource !== undefined) return path.subresource === 'ephemeralcontainers';
  // Controllers only copy templates. They report a refused task on its workload, and retry.
  return writesTask(call) || (templateKinds.has(kindId(served.kind)) && !isController(call));
}

/** Verifies the images that the write adds, and pins those of a task. Throws ApiError Forbidden. */
export async function admitSignedImages(call: Call, object: AnyObject, old?: AnyObject): Promise<void> {
  const identity = ({ owner, image }: ImageUse): string => (writesTask(call) ? `${owner} ${image}` : image);
  const known = new Set(old && imagesOf(call, old).map(identity));
  const added = imagesOf(call, object).filter((use) => !known.has(identity(use)));
  if (added.length === 0) return;
  const policies = await policiesOf(call);
  const admitted = new Map<string, string>();
  for (const use of added) {
    let image = admitted.get(use.image);
    if (image === undefined) {
      image = use.image;
      // Each policy sees the digest that the previous one verified, even if the tag moves in between.
      for (const policy of policies) image = await applyPolicy(call, { object, use, image, policy });
      admitted.set(use.image, image);
    }
    if (writesTask(call)) use.set(image);
  }
  // The annotation for stored images is keyed by the references that have just changed.
  if (writesTask(call)) admitStoredImages(call.backend.cache, object, old);
}

function imagesOf({ served }: Call, object: AnyObject): SpecImage[] {
  const kind = kindId(served.kind);
  return [...taskSpecsOf(kind, object), ...workloadSpecsOf(kind, object)].flatMap(({ spec, path }) =>
    imageUses(spec).map((use) => ({ ...use, spec, field: `${path}.${use.field}` })),
  );
}

const asPolicy = (object: AnyObject): ImagePolicy => object as ImagePolicy;

async function policiesOf(call: Call): Promise<ImagePolicy[]> {
  const { cache } = call.backend;
  const { namespace = '' } = call.path;
  // The namespace or a pull secret may just have been written through another API server.
  if (!isController(call) || !cache.kind(names.Namespace).get(namespace)) await cache.waitUntilCurrent();
  const labels = cache.kind(names.Namespace).get(namespace)?.parse().metadata.labels;
  return [...cache.kind(names.ImagePolicy).list()]
    .map((cached) => cached.fact(asPolicy))
    .filter(({ spec }) => spec.mode === 'Enforce' || !isController(call))
    .filter(({ spec }) => matchesLabels(requirementsOf(spec.namespaceSelector ?? {}), labels));
}

interface PolicyCheck {
  object: AnyObject;
  use: SpecImage;
  /** The reference, with its digest if another policy has pinned it. */
  image: string;
  policy: ImagePolicy;
}

/** Returns the reference that a task should run. */
async function applyPolicy(call: Call, check: PolicyCheck): Promise<string> {
  const { image, policy, use } = check;
  const { namespace = '' } = call.path;
  const isEnforced = policy.spec.mode === 'Enforce';
  const name = image.length > maxReferenceLength ? undefined : parseReference(image);
  if (!name) {
    // A template may have a placeholder here.
    if (writesTask(call))
      report(call, check, { problem: 'it is not a valid image reference', refuses: isEnforced });
    return image;
  }
  if (!policy.spec.images.some((pattern) => matchesImage(pattern, canonicalName(name)))) return image;
  const { logins, problems } = pullSecretsOf(call.backend.cache, namespace, use.spec);
  try {
    const digest = await call.backend.verifyImage({ namespace, name, policy, logins });
    return isEnforced && name.digest === undefined ? `${image}@${digest}` : image;
  } catch (error) {
    const isDenied = hasReason(error, 'Unauthorized', 'Forbidden');
    const hint = isDenied ? `; ${problems[0] ?? 'check imagePullSecrets'}` : '';
    // A workload is often applied together with its pull secret. Its tasks are verified in any case.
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
  const image = JSON.stringify(use.image.slice(0, maxReferenceLength));
  // The problem may quote a registry, and warnings are sent as HTTP headers.
  const message =
    `${use.field}: image ${image} does not satisfy ImagePolicy "${policy.metadata.name}": ${problem}`.replace(
      /[^\x20-\x7e]/g,
      '?',
    );
  if (refuses)
    throw new ApiError('Forbidden', `${qualified(kind)} "${name}" is forbidden: ${message}`, {
      group: kind.group,
      kind: kind.plural,
      name,
    });
  warnings.push(message);
}
