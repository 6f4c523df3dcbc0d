/** Reads the evidence for a cause: the log, the preceding change and warning events. The caller redacts it. */
import { builtinResources, Event, Task } from '../../api/kinds/resources.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { objectPath, withQuery } from '../../client/resource-path.ts';
import type { Clock } from '../../lib/clock.ts';
import { isJsonObject } from '../../lib/json.ts';
import { age } from '../../lib/terminal/age.ts';
import { lines } from '../../lib/terminal/lines.ts';
import { authorOf } from '../history/change-summary.ts';
import { recordedVersions } from '../history/recorded-versions.ts';
import { changeLine, changesBetween } from '../objects/object-changes.ts';
import type { FailingContainer } from './causes/tasks.ts';
import { type Evidence, idOf, referenceTo } from './diagnosis.ts';
import { typeOf } from './object-graph.ts';

interface Source {
  client: Client;
  clock: Clock;
}

const tailLines = 15;
const limitBytes = 256 * 1024;
/** The timeout is short, because the task's node may be what is broken. */
const logTimeoutMs = 5000;
const maxEvents = 3;
const maxChanges = 6;
const recentChangeMs = 24 * 3600_000;

export async function readLog(
  { task, spec, log }: FailingContainer,
  { client, clock }: Source,
): Promise<Evidence> {
  const query = { container: spec.name, previous: log === 'previous' || undefined, tailLines, limitBytes };
  const timeout = new AbortController();
  const timer = clock.after(logTimeoutMs, () => timeout.abort());
  const found: string[] = [];
  try {
    for await (const line of lines(
      client.stream(withQuery(objectPath(Task, task.metadata, 'log'), query), timeout.signal),
    ))
      if (line.trim() !== '') found.push(line);
  } finally {
    timer.cancel();
  }
  return {
    type: 'Log',
    title: `Last log lines of container ${spec.name} in task ${task.metadata.name}`,
    lines: found,
  };
}

/** Returns the latest warning of each reason, except those that only repeat `cause` or the scheduler's analysis. */
export async function readEvents(
  object: KubeObject,
  cause: string,
  { client, clock }: Source,
): Promise<Evidence> {
  const { namespace, uid } = object.metadata;
  const { items } = await client.list(Event, { namespace, fieldSelector: `involvedObject.uid=${uid}` });
  const timeOf = ({ lastTimestamp, metadata }: Event): string =>
    lastTimestamp ?? metadata.creationTimestamp ?? '';
  const warnings = items
    .filter(
      ({ type, reason, message = '' }) =>
        type === 'Warning' && reason !== 'FailedScheduling' && !cause.includes(message),
    )
    .sort((left, right) => timeOf(left).localeCompare(timeOf(right)));
  const lastByReason = new Map(warnings.map((event) => [event.reason, event]));
  const latest = warnings.filter((event) => event === lastByReason.get(event.reason));
  return {
    type: 'Events',
    title: `Warnings of ${referenceTo(idOf(object))}`,
    lines: latest
      .slice(-maxEvents)
      .map((event) => `${age(timeOf(event), clock.now())} ago: ${event.reason}: ${event.message}`),
  };
}

export interface RecentChange {
  evidence: Evidence;
  /** Whether nothing has changed since, so that `gantry undo` reverts this change. */
  isLatest: boolean;
}

/** Returns the object's latest change to a field whose path matches `fields`, if it is recent. */
export async function readChange(
  object: KubeObject,
  fields: RegExp,
  { client, clock }: Source,
): Promise<RecentChange | undefined> {
  const resource = builtinResources.find((kind) => typeOf(kind) === typeOf(object));
  const versions = (resource && (await recordedVersions(client, { resource, key: idOf(object) }))) ?? [];
  for (const [at, { object: after, edit }] of versions.entries()) {
    const before = versions[at + 1]?.object;
    if (!after || !before || !edit || clock.now() - Date.parse(edit.time) > recentChangeMs) break;
    const changes = changesBetween(byNames(before) as AnyObject, byNames(after) as AnyObject).filter(
      // Ignore the first pins of a job's ConfigMaps and Secrets, because the controller adds them, not the user.
      (change) =>
        fields.test(change.path) && !(change.path.startsWith('settings') && change.before === undefined),
    );
    if (changes.length === 0) continue;
    const title = `Change to ${referenceTo(idOf(object))} ${age(edit.time, clock.now())} ago (${authorOf(edit).by})`;
    // Do not truncate values, because a Secret value that is cut in two could not be redacted.
    const shown = changes.slice(0, maxChanges).map((change) => changeLine(change, Number.POSITIVE_INFINITY));
    const more = changes.length > maxChanges ? [`and ${changes.length - maxChanges} more`] : [];
    return { evidence: { type: 'Change', title, lines: [...shown, ...more] }, isLatest: at === 0 };
  }
  return undefined;
}

/** Turns lists of named items into maps, so that one new variable does not show as a change of the whole `env`. */
function byNames(value: unknown): unknown {
  if (isJsonObject(value))
    return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, byNames(each)]));
  if (!Array.isArray(value)) return value;
  const isNamed = new Set(value.flatMap((item) => item?.name ?? [])).size === value.length;
  return isNamed
    ? Object.fromEntries(value.map(({ name, ...rest }) => [name, byNames(rest)]))
    : value.map(byNames);
}
