/**
 * Prevents `apply` from overwriting a `replicas` value that an autoscaler manages. The live value is kept if
 * the manifest omits `replicas`, or if the manifest has the same value as in the last apply. If the
 * manifest's value has changed, it is applied, except by a rollback. A value of 0 is always applied, and turns the
 * autoscaler off.
 */
import { applicationKeyOf } from '../../api/kinds/applications/application-state.ts';
import { isCustomKind, traitsOf } from '../../api/kinds/names.ts';
import { HorizontalPodAutoscaler } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type AnyObject, type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';
import { autoscalersOf } from '../jobs/autoscalers.ts';
import type { Json } from './canonical-json.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { lastAppliedOf } from './three-way-merge.ts';

export interface ReleaseScope {
  /** All objects of the release, with their namespaces. */
  objects: readonly KubeObject[];
  /** An earlier release's `replicas` says nothing about the present load, so a rollback never applies it over an autoscaler. */
  isRollback: boolean;
}

interface Patch {
  body: Json;
  /**
   * A warning for the user. Set if `replicas` was left out of the patch because an autoscaler manages that
   * field.
   */
  warning?: string;
}

/**
 * Removes `replicas` from a merge patch if an autoscaler manages that field. `body` is the patch, which turns
 * `live` into the desired object.
 */
export async function omitAutoscaledReplicas(
  client: Client,
  { resource, object }: DesiredObject,
  { live, body, release }: { live: AnyObject; body: Json; release: ReleaseScope | undefined },
): Promise<Patch> {
  const [wanted, before, now] = [object, lastAppliedOf(live), live].map(replicasOf);
  const isLeftToAutoscaler =
    wanted === undefined || (wanted !== 0 && (wanted === before || release?.isRollback));
  if (replicasOf(body) === undefined || !isLeftToAutoscaler || !now) return { body };
  const autoscaler = await autoscalerOf(client, { resource, object }, release?.objects);
  if (!autoscaler) return { body };
  const { spec: changes, ...others } = body;
  const { replicas: _spared, ...spec } = changes as Json;
  const warning = `keeps its ${now} replicas, because autoscaler ${autoscaler.metadata.name} manages them; remove replicas from the manifest`;
  return {
    body: Object.keys(spec).length === 0 ? others : { ...others, spec },
    ...(wanted === undefined ? {} : { warning }),
  };
}

/**
 * Returns the live `replicas` of a workload that an autoscaler manages, for a writer that sends whole objects, such as
 * Helm. Returns undefined if the manifest decides. `release` has all objects of the release.
 */
export async function autoscaledReplicas(
  client: Client,
  wanted: DesiredObject,
  release: readonly KubeObject[],
): Promise<number | undefined> {
  const { resource, object } = wanted;
  const replicas = replicasOf(object);
  const mayScale = replicas !== undefined || traitsOf(resource).template || isCustomKind(resource);
  if (!mayScale || replicas === 0 || !(await autoscalerOf(client, wanted, release))) return undefined;
  const now = replicasOf(await client.get(resource, object.metadata).catch(undefinedIfNotFound));
  return typeof now === 'number' && now > 0 ? now : undefined;
}

/** Returns the object with the result of `autoscaledReplicas`, if there is one. */
export async function withAutoscaledReplicas(
  client: Client,
  wanted: DesiredObject,
  release: readonly KubeObject[],
): Promise<DesiredObject> {
  const { object } = wanted;
  const replicas = await autoscaledReplicas(client, wanted, release);
  return replicas ? { ...wanted, object: { ...object, spec: { ...object.spec, replicas } } } : wanted;
}

/** Ignores an autoscaler of the workload's application that the release lacks, because it is about to be pruned. */
async function autoscalerOf(
  client: Client,
  { resource: { group, kind }, object }: Pick<DesiredObject, 'resource' | 'object'>,
  release: readonly KubeObject[] | undefined,
): Promise<HorizontalPodAutoscaler | undefined> {
  const { namespace, name } = object.metadata;
  if (namespace === undefined) return undefined;
  const application = applicationKeyOf(object);
  const stays = (autoscaler: KubeObject): boolean =>
    !release ||
    !application ||
    applicationKeyOf(autoscaler) !== application ||
    release.some((each) => each.kind === HorizontalPodAutoscaler.kind && keyOf(each) === keyOf(autoscaler));
  return (await autoscalersOf(client, { group, kind, namespace, name })).find(stays);
}

function replicasOf({ spec }: { spec?: unknown } = {}): unknown {
  return isJsonObject(spec) ? spec['replicas'] : undefined;
}
