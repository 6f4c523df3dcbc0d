/** Adapts the objects of a chart to Helm's way of applying them, and observes what Helm did to them. */
import { helmManager } from '../../../api/kinds/applications/application-names.ts';
import { belongsTo } from '../../../api/kinds/applications/application-state.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import { Event, Secret } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { valueAt } from '../../../api/meta/field-path.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isJsonObject } from '../../../lib/json.ts';
import type { AppliedObject } from '../../apply/decide-rollback.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';
import { autoscaledReplicas } from '../../apply/scaled-replicas.ts';
import { clientSideManager, serverSideManager, takeOver } from '../../apply/server-side-apply.ts';
import { shownName } from '../../objects/resource-names.ts';
import type { AppAccess } from '../app-access.ts';

/** No way of applying removes a key that has left `stringData`, because the Secret holds it in `data`. */
export function withEncodedData(object: AnyObject): AnyObject {
  const { stringData, ...secret } = object as AnyObject & { stringData?: unknown; data?: object };
  if (!isKind(object, Secret) || !isJsonObject(stringData)) return object;
  const entries = Object.entries(stringData).map(([key, value]) => [key, value ?? ''] as const);
  if (entries.some(([, value]) => typeof value !== 'string')) return object;
  const encoded = entries.map(([key, value]) => [key, Buffer.from(value as string).toString('base64')]);
  return { ...secret, data: { ...secret.data, ...Object.fromEntries(encoded) } } as AnyObject;
}

export async function readLive({ client }: AppAccess, { resource, object }: DesiredObject) {
  return (await client.get(resource, object.metadata).catch(undefinedIfNotFound)) as AnyObject | undefined;
}

/** Gives autoscaled workloads their present size, which Helm would otherwise reset. */
export async function withLiveReplicas(
  access: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<DesiredObject[]> {
  const objects = wanted.map(({ object }) => object);
  const result: DesiredObject[] = [];
  for (const one of wanted) {
    const replicas = await autoscaledReplicas(access.client, one, objects);
    const isReset =
      replicas !== undefined &&
      (valueAt(one.object, 'spec.replicas') !== undefined || setsReplicas(await readLive(access, one)));
    result.push(
      isReset ? { ...one, object: { ...one.object, spec: { ...one.object.spec, replicas } } } : one,
    );
  }
  return result;
}

function setsReplicas(live: AnyObject | undefined): boolean {
  return (live?.metadata.managedFields ?? []).some(
    ({ manager = '', fieldsV1 }) =>
      [helmManager, clientSideManager].includes(manager) &&
      (fieldsV1 as { 'f:spec'?: JsonFields } | undefined)?.['f:spec']?.['f:replicas'] !== undefined,
  );
}

type JsonFields = Record<string, object | undefined>;

/** Gives Helm the fields that Gantry itself applied earlier, so that Helm removes them when they leave the chart. */
export async function transferFields(access: AppAccess, one: DesiredObject, live: AnyObject): Promise<void> {
  if (!belongsTo(live, { metadata: access })) return;
  // Gantry applies webhook configurations and very large objects on the server.
  const managedFields = live.metadata.managedFields?.map((entry) =>
    entry.manager === serverSideManager && entry.operation === 'Apply'
      ? { ...entry, manager: clientSideManager, operation: 'Update' as const }
      : entry,
  );
  const asClientSide = { ...live, metadata: { ...live.metadata, ...(managedFields && { managedFields }) } };
  await takeOver(access.client, one.resource, { live: asClientSide, fieldManager: helmManager });
}

/**
 * Reports what Helm did to each object. `before` has the live objects from before, in the same order. Throws ApiError
 * Conflict if a workload is gone without a trace, because its success cannot be observed.
 */
export async function observeWrites(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  before: readonly (AnyObject | undefined)[],
): Promise<AppliedObject[]> {
  const applied: AppliedObject[] = [];
  for (const [index, one] of wanted.entries()) {
    const earlier = before[index];
    const object = (await readLive(access, one)) ?? (await expiredRun(access, one));
    const shown = shownName(one.resource, one.object.metadata.name);
    if (!object && traitsOf(one.object).workload)
      throw new ApiError('Conflict', `${shown} was deleted before its result could be read`);
    if (!object) continue;
    const versionOf = ({ metadata }: AnyObject): unknown => metadata.generation ?? metadata.resourceVersion;
    const isNew = earlier?.metadata.uid !== object.metadata.uid;
    const verb = isNew ? 'created' : versionOf(earlier!) === versionOf(object) ? 'unchanged' : 'configured';
    applied.push({ verb, object, resource: one.resource, ...(earlier && { before: earlier }) });
    if (verb !== 'unchanged') access.onProgress(`${shown} ${verb}`);
  }
  return applied;
}

/** Returns what the events say about a run that its time to live has deleted, from which its result can be found. */
async function expiredRun({ client }: AppAccess, { object }: DesiredObject): Promise<AnyObject | undefined> {
  if (object.spec?.['ttlSecondsAfterFinished'] === undefined) return undefined;
  const { namespace, name } = object.metadata;
  const fieldSelector = `involvedObject.kind=${object.kind},involvedObject.name=${name}`;
  const events = (await client.list(Event, { namespace, fieldSelector })).items;
  const newest = events
    .toSorted((left, right) => Number(left.metadata.resourceVersion) - Number(right.metadata.resourceVersion))
    .at(-1);
  const { uid, resourceVersion = '1' } = newest?.involvedObject ?? {};
  return uid === undefined
    ? undefined
    : { ...object, metadata: { ...object.metadata, uid, resourceVersion } };
}
