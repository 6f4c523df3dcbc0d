/** Finds the object that a user asks about. The error for an unknown name suggests a similar one. */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { builtinResources, Event, Job, Task } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import { didYouMean } from '../../api/meta/field-path.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Discovery } from '../objects/discovery.ts';
import type { NamespaceScope, ObjectReference } from '../objects/task-name.ts';
import { idOf, referenceTo } from './diagnosis.ts';
import { type Kind, typeOf } from './object-graph.ts';
import { problemKinds } from './problems.ts';
import { ObjectReader } from './read-objects.ts';

export interface FindScope extends NamespaceScope {
  /** Needed only for custom kinds. */
  discovery?: Discovery | undefined;
}

/** Throws ApiError NotFound or Forbidden. A Pod is returned as its Task. */
export async function findObject(reference: ObjectReference, scope: FindScope): Promise<KubeObject> {
  const { name } = reference;
  const kind = await kindOf(reference, scope);
  try {
    return await get(kind ?? Task, name, scope);
  } catch (error) {
    if (!hasReason(error, 'NotFound') && (kind || !hasReason(error, 'Forbidden'))) throw error;
    const found =
      (kind ? undefined : await ofAnyKind(name, scope)) ??
      (!kind || kind === Job ? await taskOfDeletedJob(name, scope) : undefined);
    if (found) return found;
    throw hasReason(error, 'Forbidden') ? error : await notFound(kind, name, scope);
  }
}

async function kindOf(
  { group, kind, text }: ObjectReference,
  { discovery }: FindScope,
): Promise<Kind | undefined> {
  if (kind === undefined) return undefined;
  if (kind === 'Pod' && !group) return Task;
  const matches = (each: Kind): boolean => each.kind === kind && each.group === (group ?? each.group);
  const found = [Job, ...builtinResources].find(matches) ?? (await discovery?.all())?.find(matches);
  if (found) return found;
  throw new ApiError('NotFound', `the server has no resource type for ${text}`);
}

function get(kind: Kind, name: string, { client, namespace }: FindScope): Promise<KubeObject> {
  return client.get(kind, kind.namespaced ? { namespace, name } : { name });
}

/** Prefers workloads to Services and Ingresses, which often have the same name, and those to all other kinds. */
async function ofAnyKind(name: string, scope: FindScope): Promise<KubeObject | undefined> {
  const first = async (kinds: readonly Kind[]): Promise<KubeObject | undefined> => {
    for (const kind of kinds) {
      const found = await get(kind, name, scope).catch(undefinedIf('NotFound', 'Forbidden'));
      if (found) return found;
    }
    return undefined;
  };
  const common = await first(problemKinds);
  if (common) return common;
  const skipped = new Set([...problemKinds, Event].map(typeOf));
  // Kinds without watch, such as metrics, are views of other objects.
  const served = (await scope.discovery?.all())?.filter(({ verbs }) => verbs.includes('watch'));
  return first((served ?? builtinResources).filter((kind) => !skipped.has(typeOf(kind))));
}

async function taskOfDeletedJob(name: string, { client, namespace }: FindScope): Promise<Task | undefined> {
  const tasks = await client.list(Task, { namespace }).catch(undefinedIf('NotFound', 'Forbidden'));
  return tasks?.items.find(({ metadata }) => metadata.labels?.[jobNameLabel] === name);
}

async function notFound(
  kind: Kind | undefined,
  name: string,
  { client, namespace }: FindScope,
): Promise<ApiError> {
  const reader = new ObjectReader(client, namespace);
  await reader.read(new Set(kind ? [kind, ...problemKinds] : problemKinds));
  const guess = didYouMean(
    name,
    reader.objects.map(({ metadata }) => metadata.name),
  );
  const meant = reader.objects.find(({ metadata }) => metadata.name === guess);
  const place = kind?.namespaced === false ? '' : ` in namespace ${namespace}`;
  const hint = meant ? `; did you mean ${referenceTo(idOf(meant))}?` : '';
  return new ApiError('NotFound', `${kind?.singular ?? 'object'} "${name}" not found${place}${hint}`);
}
