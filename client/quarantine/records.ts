/**
 * The stored form of the quarantine (design 0099). Each time that an object makes a component hang or crash, the
 * component creates a Lease in kube-system, where tenants can neither forge nor remove it.
 *
 * A record quarantines one version of one object, so editing the object releases it without changing the record.
 * The record then remains for an hour, and counts towards the failure limit of the object's namespace.
 */
import { systemNamespace } from '../../api/kinds/names.ts';
import type { Lease, Resource } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { jsonAnnotation } from '../../api/meta/json-annotation.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Failure } from '../../lib/heartbeat.ts';
import { sortedJson } from '../../lib/json.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import type { Client, Draft } from '../client.ts';

/**
 * Label and annotation on Lease, set by the component that an object made hang or crash. The label holds the
 * namespace of the quarantined object, and the annotation holds the record.
 */
export const quarantineKey = 'gantry.dev/quarantine';
export const quarantineScope = { namespace: systemNamespace, labelSelector: quarantineKey };
export const quarantinedReason = 'Quarantined';
export const releasedReason = 'QuarantineReleased';
/** How often a component repeats the event of a quarantined object. A much older event is therefore outdated. */
export const repeatEventMs = 5 * 60_000;

const keepForMs = 3600_000;
/**
 * After this many failures in an hour, a worker skips the namespace's objects of that kind. Each failure interrupts all
 * tenants.
 */
const maxFailuresPerNamespace = 3;

export interface QuarantineRecord {
  component: string;
  worker: string;
  resource: Resource<KubeObject>;
  key: string;
  /** The `contentOf` the object. Empty if the object had changed or was unreadable when the record was made. */
  content: string;
  cause: Failure['cause'];
  time: string;
}

/** The value of `contentOf` for a key that has no object. */
const noObject = 'none';

/** Returns a digest that changes when a user edits, deletes or recreates the object, but not with its status. */
export function contentOf(object: KubeObject | undefined): string {
  if (!object) return noObject;
  const { metadata, status: _status, apiVersion: _apiVersion, kind: _kind, ...content } = object as AnyObject;
  const { uid, labels, annotations, deletionTimestamp } = metadata;
  return digestOf([uid, labels, annotations, deletionTimestamp, content]);
}

function digestOf(value: unknown): string {
  return sha256Hex(sortedJson(value), 16);
}

export function namespaceOf({ resource, key }: Pick<QuarantineRecord, 'resource' | 'key'>): string {
  return resource.namespaced && key.includes('/') ? key.slice(0, key.indexOf('/')) : '';
}

/** Returns the key of a group: the objects of one kind and namespace that one worker processes. */
export function groupOf(work: Pick<QuarantineRecord, 'component' | 'worker' | 'resource' | 'key'>): string {
  const { component, worker, resource } = work;
  return `${component}/${worker}/${resource.apiVersion}/${resource.plural}/${namespaceOf(work)}`;
}

export function isRecent({ time }: QuarantineRecord, nowMs: number): boolean {
  return nowMs - Date.parse(time) < keepForMs;
}

/** Returns whether the record quarantines an object with this content. A record for a missing object expires. */
export function holdsContent(record: QuarantineRecord, content: string, nowMs: number): boolean {
  return record.content === content && (content !== noObject || isRecent(record, nowMs));
}

/** Returns whether a group (see `groupOf`) has failed so often that all of its objects are quarantined. */
export function holdsGroup(records: readonly QuarantineRecord[], nowMs: number): boolean {
  const recent = records.filter((record) => isRecent(record, nowMs));
  return recent.length >= maxFailuresPerNamespace && !['', systemNamespace].includes(namespaceOf(recent[0]!));
}

/** Leaders that fail on the same version of an object choose the same name, so the failure counts once. */
export function leaseNameOf(record: QuarantineRecord): string {
  return `gantry-quarantine-${digestOf([groupOf(record), record.key, record.content || record.time])}`;
}

export function leaseOf(record: QuarantineRecord): Draft<Lease> {
  return {
    metadata: {
      namespace: systemNamespace,
      name: leaseNameOf(record),
      labels: { [quarantineKey]: namespaceOf(record) },
      annotations: { [quarantineKey]: JSON.stringify(record) },
    },
    spec: { holderIdentity: record.component },
  };
}

/** Returns undefined for a Lease without a record, or with one that was changed by hand. */
export function recordOf(lease: Lease): QuarantineRecord | undefined {
  const record = jsonAnnotation(lease, quarantineKey) as QuarantineRecord | undefined;
  const isWhole = typeof record?.key === 'string' && typeof record.resource?.plural === 'string';
  return isWhole && leaseNameOf(record) === lease.metadata.name ? record : undefined;
}

/** Reads the object that a record refers to. Returns undefined if there is none. */
export async function readObject(
  client: Client,
  { resource, key }: Pick<QuarantineRecord, 'resource' | 'key'>,
): Promise<KubeObject | undefined> {
  const namespace = namespaceOf({ resource, key });
  const name = namespace ? key.slice(namespace.length + 1) : key;
  if (name === '' || name.includes('/') || (resource.namespaced && !namespace)) return undefined;
  return client
    .get(resource, namespace ? { namespace, name } : { name })
    .catch(undefinedIf('NotFound', 'BadRequest'));
}

/** Returns whether the record still quarantines its object. An object that cannot be read counts as unchanged. */
export async function holdsCurrentObject(
  client: Client,
  record: QuarantineRecord,
  nowMs: number,
): Promise<boolean> {
  if (record.content === '') return false;
  const content = await readObject(client, record).then(contentOf, () => record.content);
  return holdsContent(record, content, nowMs);
}

const outcomes: Record<Failure['cause'], string> = {
  hang: 'hang',
  abort: 'run out of memory or abort',
  error: 'crash with an uncaught error',
  unknown: 'fail',
};

/** Explains why the record's object is quarantined, and how to release it. */
export function recordMessage(record: QuarantineRecord): string {
  const { component, worker, resource, key, cause, time, content } = record;
  const failure = `made ${component} ${outcomes[cause]} at ${time}`;
  const command = `'gantry delete lease ${leaseNameOf(record)} -n ${systemNamespace}'`;
  return content === noObject
    ? `the ${worker} ${failure}, so its work on ${JSON.stringify(key)} is paused for an hour. Fix or delete the objects that changed before that time, then run ${command}`
    : `${resource.kind} ${key} ${failure}, so it is skipped by the ${worker}. Edit or delete it to release it; an administrator can retry it unchanged with ${command}`;
}

/** Explains why all objects of a group (see `groupOf`) are quarantined, and how to release them. */
export function groupMessage([record]: readonly QuarantineRecord[]): string {
  const { component, worker, resource } = record!;
  const namespace = namespaceOf(record!);
  return `${resource.plural} in namespace ${namespace} made ${component} fail ${maxFailuresPerNamespace} times within an hour, so all of them are skipped by the ${worker} for up to an hour. Fix or delete the quarantined ones; an administrator can then release the rest with 'gantry delete leases -n ${systemNamespace} -l ${quarantineKey}=${namespace}'`;
}
