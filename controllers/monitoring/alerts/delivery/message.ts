/**
 * Builds the message that a receiver gets. One message covers all of the receiver's pending notifications.
 */

import type { Notification } from '../../../../api/kinds/alerts/notify.ts';
import { type Receiver, shortHash } from '../../../../api/kinds/alerts/receiver.ts';
import { defaultNamespace } from '../../../../api/kinds/names.ts';
import { someNames } from '../../../../lib/name-list.ts';
import { counted } from '../../../../lib/plural.ts';
import type { AlertingObject } from '../decide.ts';
import type { SharedCause } from './shared-causes.ts';

export interface ObjectNotification {
  object: AlertingObject;
  notification: Notification;
  /** The cause that the alert currently shares with other objects. */
  cause?: SharedCause | undefined;
  /** See `AlertPayload.expiryMs`. */
  expiryMs?: number;
}

/** A single alert, as it appears in the JSON body of a webhook request. */
export interface AlertPayload {
  /** The alert's ID. It stays the same when the alert is resent, so that receivers can detect duplicates. */
  id: string;
  on: string;
  kind: string;
  namespace: string;
  name: string;
  reason: string;
  message: string;
  since: string;
  /**
   * In a `Recovered` notification, the types of alert that have ended for this object, such as `Failed` or
   * `Stuck`. If the object had two `Stuck` alerts and only one has ended, `Stuck` is not listed.
   */
  after?: string[];
  /** The node or job that is the likely cause, such as `node/n2`, if the alert shares it with other objects. */
  cause?: string;
  /** A suggested `gantry` command for investigating the alert. */
  command: string;
  /** When the alert expires in Alertmanager. Set only when an alert is resent to Alertmanager. */
  expiryMs?: number;
}

export interface AlertMessage {
  id: string;
  /** A one-line summary of the alerts in the message. */
  title: string;
  text: string;
  alarms: AlertPayload[];
  /** The number of alerts omitted from the `alarms` list because of its size limit. */
  more: number;
}

const maxListed = 50;
const maxNamed = 20;
const maxDetails = 10;

/**
 * Builds one message from the notifications in `all`, which must be non-empty and belong to one namespace.
 * An Alertmanager tracks each alert separately, so its message lists all of them.
 */
export function buildAlertMessage(
  all: readonly ObjectNotification[],
  { alertmanager }: Receiver,
): AlertMessage {
  const alarms = (alertmanager ? all : all.slice(0, maxListed)).map(fieldsOf);
  const id = shortHash(all.map(({ notification }) => notification.id).sort());
  const parts = [...Map.groupBy(all, ({ cause }) => cause)].map(([cause, same]) => {
    if (cause) return describeCause(cause, same);
    return same.length === 1 ? describeOne(fieldsOf(same[0]!)) : describeMany(same);
  });
  const title = parts.length === 1 ? parts[0]!.title : describeMany(all).title;
  return {
    id,
    title,
    text: parts.map(({ text }) => text).join('\n\n'),
    alarms,
    more: all.length - alarms.length,
  };
}

type MessageText = Pick<AlertMessage, 'title' | 'text'>;

/** Returns the cause as a notification stores it, with only the jobs that the message names. */
export function announcedCause({ object, failing, atRisk }: SharedCause): Notification['cause'] {
  return { object, jobs: [failing, atRisk].flatMap((names) => names.slice(0, maxNamed)) };
}

function describeCause(
  { summary, detail, failing, atRisk }: SharedCause,
  all: readonly ObjectNotification[],
): MessageText {
  const { namespace = '', name } = all[0]!.object.metadata;
  const listed = (label: string, names: string[]): string[] =>
    names.length > 0 ? [`${label} in ${namespace}: ${someNames(names, maxNamed)}`] : [];
  const lines = [
    `Likely cause: ${summary}${detail && `: ${detail}`}`,
    ...listed('Failing jobs', failing),
    ...listed('Jobs at risk', atRisk),
    ...detailsOf(all.filter(({ notification }) => notification.message !== detail)),
    `Next: gantry why job/${failing[0] ?? name}${namespaceFlag(namespace)}`,
  ];
  const count = counted(failing.length + atRisk.length, 'job');
  return { title: `${summary}, which affects ${count} in ${namespace}`, text: lines.join('\n') };
}

function describeOne({
  kind,
  namespace,
  name,
  on,
  message,
  reason,
  since,
  command,
}: AlertPayload): MessageText {
  const title = `${humanizeKind(kind)} ${namespace}/${name} ${verbs[on]}`;
  return { title, text: `${title}: ${message || reason}\nSince ${since}. Next: ${command}` };
}

function describeMany(all: readonly ObjectNotification[]): MessageText {
  const groups = new Map<string, { kind: string; on: string; names: Set<string> }>();
  for (const { object, notification } of all) {
    const { kind } = object;
    const { on } = notification;
    const group = groups.get(`${kind} ${on}`) ?? { kind, on, names: new Set() };
    groups.set(`${kind} ${on}`, group);
    group.names.add(object.metadata.name);
  }
  const summaries = [...groups.values()].map(({ kind, on, names }) => {
    const count = `${names.size} ${humanizeKind(kind)}${names.size === 1 ? '' : 's'} ${verbs[on]}`;
    return { count, line: `${count}: ${someNames([...names], maxNamed)}` };
  });
  const { namespace = '' } = all[0]?.object.metadata ?? {};
  const kinds = [...new Set(all.map(({ object }) => `${object.kind.toLowerCase()}s`))].join(',');
  const next = `Next: gantry get ${kinds}${namespaceFlag(namespace)}`;
  return {
    title: `${summaries.map(({ count }) => count).join(', ')} in ${namespace}`,
    text: [`In ${namespace}:`, ...summaries.map(({ line }) => line), ...detailsOf(all), next].join('\n'),
  };
}

/** Says what happened, once for all objects with the same message. */
function detailsOf(all: readonly ObjectNotification[]): string[] {
  const groups = Map.groupBy(
    all,
    ({ notification }) => (notification.message || notification.reason).split('\n', 1)[0],
  );
  return [...groups].slice(0, maxDetails).map(([message, same]) => {
    const names = new Set(same.map(({ object }) => object.metadata.name));
    return `- ${someNames([...names])}: ${message}`;
  });
}

const verbs: Record<string, string> = {
  Failed: 'failed',
  Stuck: 'stuck',
  Late: 'late',
  AtRisk: 'at risk',
  Recovered: 'recovered',
};

/** Converts a kind to lowercase words: `CronJob` becomes `cron job`. */
function humanizeKind(kind: string): string {
  return kind.replace(/(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase();
}

function fieldsOf({ object, notification, cause, expiryMs }: ObjectNotification): AlertPayload {
  const { namespace = '', name } = object.metadata;
  const { id, on, reason, message, since, receiver } = notification;
  const summaries = (object.status.notifications ?? []).filter((each) => each.receiver === receiver);
  const open = summaries
    .filter(({ endTime, time }) => endTime === undefined && time < since)
    .map((each) => each.on);
  const over = summaries.filter(({ endTime }) => endTime === since).map((each) => each.on);
  const shared = cause ?? notification.cause;
  const after =
    on === 'Recovered' ? { after: [...new Set(over)].filter((each) => !open.includes(each)) } : {};
  return {
    id,
    on,
    kind: object.kind,
    namespace,
    name,
    reason,
    message,
    since,
    ...after,
    ...(shared ? { cause: shared.object } : {}),
    command: commandFor(object, notification),
    ...(expiryMs === undefined ? {} : { expiryMs }),
  };
}

function commandFor({ kind, metadata, spec }: AlertingObject, { on, job }: Notification): string {
  const { namespace = '', name } = metadata;
  const place = namespaceFlag(namespace);
  if (on !== 'Recovered' && kind === 'Application') return `gantry why application/${name}${place}`;
  if (on === 'Failed' && kind === 'CronWorkflow') return `gantry why workflow/${job}${place}`;
  // A service can be down without having written a log.
  if (on === 'Failed' && 'type' in spec && spec.type !== 'Batch') return `gantry why job/${name}${place}`;
  if (on === 'Failed' && (kind === 'Job' || job !== undefined))
    return `gantry logs job/${job ?? name}${place}`;
  if (on === 'Stuck') return `gantry why job/${name}${place}`;
  return `gantry describe ${kind.toLowerCase()}/${name}${place}`;
}

function namespaceFlag(namespace: string): string {
  return namespace === defaultNamespace ? '' : ` -n ${namespace}`;
}
