/**
 * Reads what has no recorded history from the store's recent revisions: tasks, labels and annotations. The store
 * keeps five to ten minutes of them, so all of this is optional.
 */
import { builtinResources, Event, Task } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { ListParameters } from '../../../client/client.ts';
import { idKey, idOf } from '../diagnosis.ts';
import type { Investigation } from '../investigation.ts';
import { type Kind, typeOf } from '../object-graph.ts';
import { type MetadataChange, metadataFields } from './metadata.ts';
import { type FormerTasks, indirectMs } from './onset.ts';
import type { Histories } from './recent-changes.ts';

/** Controllers write an object's status after a user's change, so that change is a few versions back. */
const maxVersions = 5;

async function listBefore(
  kind: Kind,
  revision: number,
  query: ListParameters,
  { scope }: Investigation,
): Promise<KubeObject[]> {
  const past = { ...query, resourceVersion: `${revision - 1}`, resourceVersionMatch: 'Exact' as const };
  try {
    const { items } = await scope.client.list(kind, past);
    return items.map((item) => ({ ...item, apiVersion: kind.apiVersion, kind: kind.kind }));
  } catch (error) {
    if (hasReason(error, 'Expired', 'Gone')) return [];
    throw error;
  }
}

export const noFormerTasks: FormerTasks = { first: [], last: [] };

export async function readFormerTasks(
  { namespace, onsetMs, histories }: { namespace: string | undefined; onsetMs: number; histories: Histories },
  investigation: Investigation,
): Promise<FormerTasks> {
  if (namespace === undefined || Number.isNaN(onsetMs)) return noFormerTasks;
  const stops = await investigation.scope.client.list(Event, { namespace, fieldSelector: 'reason=Killing' });
  const moments = [
    ...stops.items.map(({ lastTimestamp = '', metadata }) => ({
      time: lastTimestamp,
      revision: Number(metadata.resourceVersion),
    })),
    ...[...histories.values()].flat().flatMap(({ before, edit }) => (before ? edit : [])),
  ].filter(({ time }) => Date.parse(time) >= onsetMs - indirectMs);
  const readyBefore = async (moment: { revision: number } | undefined): Promise<Task[]> => {
    const tasks = moment
      ? ((await listBefore(Task, moment.revision, { namespace }, investigation)) as Task[])
      : [];
    return tasks.filter(({ status }) => isConditionTrue(status.conditions, 'Ready'));
  };
  moments.sort((left, right) => left.revision - right.revision);
  const [first, last] = await Promise.all([
    readyBefore(moments[0]),
    readyBefore(moments.slice(1).findLast(({ time }) => Date.parse(time) <= onsetMs)),
  ]);
  return { first, last };
}

/** Returns the last change to the object's labels or annotations, if the store or the object's history shows one. */
export async function readMetadataChange(
  object: KubeObject,
  histories: Histories,
  investigation: Investigation,
): Promise<MetadataChange | undefined> {
  const kind = builtinResources.find((each) => typeOf(each) === typeOf(object));
  const { namespace, name, uid } = object.metadata;
  let version: KubeObject | undefined = object;
  for (let count = 0; kind && count < maxVersions; count++) {
    const query = { namespace, fieldSelector: `metadata.name=${name}` };
    [version] = await listBefore(kind, Number(version.metadata.resourceVersion), query, investigation);
    if (!version || version.metadata.uid !== uid) break;
    const fields = metadataFields(version.metadata, object.metadata);
    if (fields.length > 0) return { object, fields };
  }
  const [last] = histories.get(idKey(idOf(object))) ?? [];
  const fields = last ? metadataFields(last.edit, object.metadata) : [];
  return fields.length > 0 ? { object, fields } : undefined;
}
