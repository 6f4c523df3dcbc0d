/**
 * The permissions of a task that builds an image. They belong to the tokens that are bound to this task, not to its
 * service account, and end with the task. admission/builder-task.ts checks that the task's creator has them too.
 */
import type { PolicyRule } from '../../kinds/access/policy-rule.ts';
import { builtImagesAnnotation, isBuilder } from '../../kinds/images/builder-task.ts';
import { storedImageName } from '../../kinds/images/image-versions.ts';
import { repositoryOf } from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import { parseReference } from '../../kinds/tasks/image-reference.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isTerminal } from '../../kinds/tasks/task-phase.ts';
import { serviceAccountUser, type User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export interface ImagePermission {
  verb: 'get' | 'create';
  subresource?: 'content' | 'qualified';
  /** The name of the StoredImage. If unset, the permission covers all of the namespace. */
  name?: string;
}

/** Returns the permissions that a value of the annotation asks for. An invalid image name gives none. */
export function builderPermissions(annotation: string): ImagePermission[] {
  const pushes = annotation
    .split(',')
    .flatMap((text) => parseReference(text) ?? [])
    .map(
      (image): ImagePermission => ({
        verb: 'create',
        subresource: image.registry === 'docker.io' ? 'content' : 'qualified',
        name: storedImageName(repositoryOf(image)),
      }),
    );
  return [{ verb: 'get' }, { verb: 'get', subresource: 'content' }, ...pushes];
}

/** Returns no rules unless the user's token is bound to an unfinished builder in the namespace. */
export function builderRules(cache: WatchCache, user: User, namespace: string): PolicyRule[] {
  const taskName = user.extra?.['authentication.kubernetes.io/pod-name']?.[0];
  const cached = taskName ? cache.kind(names.Task).get(`${namespace}/${taskName}`) : undefined;
  if (!cached?.bytes.includes(builtImagesAnnotation)) return [];
  const { metadata, spec, status } = cached.parse<Task>();
  const annotation = metadata.annotations?.[builtImagesAnnotation];
  const isOwnToken =
    metadata.uid === user.extra?.['authentication.kubernetes.io/pod-uid']?.[0] &&
    user.name === serviceAccountUser(namespace, spec.serviceAccountName ?? '').name;
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  if (annotation === undefined || !isOwnToken || isTerminal(status.phase) || !containers.every(isBuilder))
    return [];
  const { group, plural } = names.StoredImage;
  return builderPermissions(annotation).map(({ verb, subresource, name }) => ({
    verbs: [verb],
    apiGroups: [group],
    resources: [subresource ? `${plural}/${subresource}` : plural],
    ...(name === undefined ? {} : { resourceNames: [name] }),
  }));
}
