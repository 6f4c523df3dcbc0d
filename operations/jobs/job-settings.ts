/**
 * Displays and restores the ConfigMap and Secret revisions that a job uses. A job with `update.follow:
 * settings` records these revisions in its template. Changing a ConfigMap or Secret then changes the
 * template, which triggers a rolling update. Of the exported functions, only `planSettingsRestore` makes API
 * requests.
 */

import { followedAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { ConfigMap, Job, type Resource, Secret } from '../../api/kinds/resources.ts';
import {
  followedConfigObjects,
  formatConfigPins,
  parseConfigPins,
  settingsAnnotation,
} from '../../api/kinds/tasks/config-pins.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import { checkRewind } from '../../client/rewind-check.ts';
import { clockText, dayText } from '../../lib/terminal/local-time.ts';
import { canonicalJson } from '../apply/canonical-json.ts';

/**
 * Formats a timestamp in local time, as `2026-12-24 14:02:05`, or as `14:02` if it is on the same day as
 * `nowMs`.
 */
export function formatLocalTime(time: string, nowMs?: number): string {
  const date = new Date(time);
  const isToday = nowMs !== undefined && dayText(new Date(nowMs)) === dayText(date);
  return isToday ? clockText(date).slice(0, 'hh:mm'.length) : `${dayText(date)} ${clockText(date)}`;
}

/**
 * Lists the changed ConfigMaps and Secrets that the job is currently rolling out to its tasks, for progress
 * messages. For example, the item `configmap/conf of 14:02` means the contents that the ConfigMap `conf` got
 * at 14:02.
 */
export function newSettings({ spec, status }: Job, nowMs: number): string[] {
  const before = parseConfigPins(status.stableTemplate?.metadata ?? {});
  return [...parseConfigPins(spec.template.metadata)]
    .filter(([name, { revision }]) => before.size > 0 && before.get(name)?.revision !== revision)
    .map(([name, { time }]) => `${name} of ${formatLocalTime(time, nowMs)}`);
}

interface WithTemplate {
  template?: { metadata?: { annotations?: Record<string, string> } };
}

/**
 * Prepares a Job for display and diffs. An annotation on the job's template records the revisions of its
 * ConfigMaps and Secrets. This function replaces that annotation with a readable `settings` field, which
 * shows when each ConfigMap and Secret changed. Objects other than Jobs are returned unchanged.
 */
export function withSettingsApart(content: Record<string, unknown>): Record<string, unknown> {
  if (content['kind'] !== Job.kind || content['apiVersion'] !== Job.apiVersion) return content;
  const { template } = (content['spec'] ?? {}) as WithTemplate;
  const { annotations = {}, ...metadata } = template?.metadata ?? {};
  const { [settingsAnnotation]: _settings, ...others } = annotations;
  const rest = Object.keys(others).length > 0 ? { ...metadata, annotations: others } : metadata;
  const times = [...parseConfigPins({ annotations })].map(([name, { time }]) => [
    name,
    `of ${formatLocalTime(time)}`,
  ]);
  return {
    ...content,
    spec: { ...(content['spec'] as object), template: { ...template, metadata: rest } },
    settings: Object.fromEntries(times),
  };
}

/**
 * A job with `update.follow: settings` updates its tasks when its ConfigMaps or Secrets change. Its template
 * records the revision of each of those objects. Returns true if this is such a job and any revision has not
 * been recorded yet.
 */
export function awaitsSettings(job: AnyObject): boolean {
  const { update, template } = job['spec'] as Job['spec'];
  const pins = parseConfigPins(template.metadata);
  return update.follow === 'settings' && followedConfigObjects(template.spec).some((name) => !pins.has(name));
}

export function differInSettingsAlone(one: AnyObject, other: AnyObject): boolean {
  const specOf = (job: AnyObject): string => canonicalJson(withSettingsApart(job)['spec']);
  return specOf(one) === specOf(other);
}

export interface SettingsRestore {
  /**
   * Annotations to set on the job when its ConfigMaps and Secrets are restored to earlier revisions. The
   * annotations tell the job controller that the restored contents have already been rolled out. Otherwise
   * the controller would treat the restore as a new change and start another rolling update.
   */
  annotations: Record<string, string>;
  writes: Write[];
  /**
   * One line of output for each ConfigMap or Secret that is rolled back together with a job, such as
   * `configmap/conf as of 14:02`. If more jobs use the same ConfigMap or Secret, the line names them, because
   * the rollback affects them too.
   */
  descriptions: string[];
}

/**
 * Returns the writes that roll a job's ConfigMaps and Secrets back together with the job. `job` is the
 * earlier version of the job. Its template records which revision of each ConfigMap and Secret to restore.
 */
export async function planSettingsRestore(client: Client, job: AnyObject): Promise<SettingsRestore> {
  const { template } = job['spec'] as Job['spec'];
  const pins = parseConfigPins(template.metadata);
  const back: SettingsRestore = { annotations: {}, writes: [], descriptions: [] };
  if (pins.size === 0) return back;
  back.annotations[followedAnnotation] = formatConfigPins(pins);
  const { namespace, name: own } = job.metadata;
  for (const [name, { revision, time }] of pins) {
    const write = await restoreWrite(client, { name, namespace, revision });
    if (!write) continue;
    back.writes.push(write);
    const others = await usersOf(client, { name, namespace, own });
    const shared = others.length === 0 ? '' : ` (also used by ${others.join(', ')})`;
    back.descriptions.push(`${name} as of ${formatLocalTime(time)}${shared}`);
  }
  return back;
}

/**
 * Returns the API write that restores a ConfigMap or Secret to its content at `revision`. Returns undefined
 * if the object already has that content.
 */
async function restoreWrite(
  client: Client,
  { name, namespace, revision }: { name: string; namespace: string | undefined; revision: string },
): Promise<Write | undefined> {
  const resource = (name.startsWith('secret/') ? Secret : ConfigMap) as Resource<AnyObject>;
  const key = { namespace, name: name.slice(name.indexOf('/') + 1) };
  const then = await client.get(resource, key, { asOf: revision }).catch(undefinedIfNotFound);
  if (!then)
    throw new ApiError(
      'NotFound',
      `cannot restore ${name} together with the job: the content that the job used (revision ${revision}) is no longer in the cluster's history; nothing was changed`,
    );
  const now = await client.get(resource, key).catch(undefinedIfNotFound);
  const { metadata, ...content } = then;
  const { labels, annotations } = metadata;
  const of: Resource<KubeObject> = resource;
  if (!now)
    return { verb: 'create', resource: of, draft: { ...content, metadata: { ...key, labels, annotations } } };
  const { metadata: current, ...present } = now;
  if (canonicalJson(present) === canonicalJson(content)) return undefined;
  const { refusal } = await checkRewind(client, { now, wanted: then });
  if (refusal)
    throw new ApiError('Conflict', `cannot restore ${name} together with the job, because ${refusal}`);
  return {
    verb: 'update',
    resource: of,
    object: { ...content, metadata: { ...current, labels, annotations } },
  };
}

async function usersOf(
  client: Client,
  { name, namespace, own }: { name: string; namespace: string | undefined; own: string },
): Promise<string[]> {
  const { items } = await client.list(Job, namespace === undefined ? {} : { namespace });
  return items
    .filter(
      ({ metadata, spec }) =>
        metadata.name !== own && followedConfigObjects(spec.template.spec).includes(name),
    )
    .map(({ metadata }) => `job/${metadata.name}`);
}
