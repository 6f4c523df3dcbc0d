/**
 * The settings of a Docker container that the Pod spec has no fields for (docs/design/0079). A user who may edit a task
 * can write them, so none of them grants access that the task's spec does not.
 */
import { isJsonObject, tryParseJson } from '../../../lib/json.ts';
import type { KubeObject } from '../../meta/object-meta.ts';

/**
 * Annotation on Task, set by the Compose converter. A JSON object with settings for each container by name, such as
 * its restart rule and its ulimits.
 */
export const containersAnnotation = 'compose.gantry.dev/containers';

/** The resources of setrlimit(2), by Docker's names. */
// biome-ignore format: a list of words
export const ulimitNames = [
  'as', 'core', 'cpu', 'data', 'fsize', 'locks', 'memlock', 'msgqueue', 'nice', 'nofile', 'nproc', 'rss', 'rtprio',
  'rttime', 'sigpending', 'stack',
] as const;

export interface Ulimit {
  name: (typeof ulimitNames)[number];
  /** -1 means unlimited. */
  soft: number;
  hard: number;
}

export interface ContainerSettings {
  /** If set, the container is restarted only after a failure, and at most this often. -1 means no limit. */
  retries?: number;
  /** Replaces the USER of the image, and can be a name. */
  user?: string;
  /** Supplementary groups, by name or number. */
  groups?: string[];
  ulimits?: Ulimit[];
  /** The hostPath mounts below /dev whose devices the container may open, with permissions such as `rw`. */
  devices?: { mountPath: string; permissions: string }[];
  /** The mount paths from which no program may run. */
  noExecMounts?: string[];
  /** The containers of the task that must reach a condition before this one first starts. */
  after?: { container: string; condition: 'Started' | 'Ready' | 'Complete' }[];
  /** Whether the container may change its /etc/hosts, /etc/hostname and /etc/resolv.conf. */
  writableNameFiles?: boolean;
  /** Whether the cluster DNS leaves names outside the cluster to the task's `dnsConfig.nameservers`. */
  ownResolvers?: boolean;
  /** Host names that resolve to the machine on which the task runs. */
  hostGatewayNames?: string[];
}

type Annotated = Pick<KubeObject, 'metadata'>;

/** Returns the settings of one container. A setting of the wrong form counts as unset. */
export function containerSettingsOf(task: Annotated, container: string): ContainerSettings {
  const all = tryParseJson(task.metadata.annotations?.[containersAnnotation]);
  const own = isJsonObject(all) && Object.hasOwn(all, container) ? all[container] : undefined;
  if (!isJsonObject(own)) return {};
  return Object.fromEntries(
    Object.entries(schema).flatMap(([key, { accepts }]) => (accepts(own[key]) ? [[key, own[key]]] : [])),
  );
}

/** The form of a value. The agent reads the settings, and must start without loading TypeBox. */
interface Form {
  expected: string;
  accepts: (value: unknown) => boolean;
  /** The fields of an object, or of each item of a list. */
  fields?: Record<string, Form>;
}

const text = (expected = 'a string', pattern = /^/): Form => ({
  expected,
  accepts: (value) => typeof value === 'string' && pattern.test(value),
});
const flag: Form = { expected: 'true or false', accepts: (value) => typeof value === 'boolean' };
const limit: Form = {
  expected: 'a whole number of -1 or more',
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= -1,
};
const listOf = ({ expected, accepts, fields }: Form): Form => ({
  expected: `a list in which each item is ${expected}`,
  accepts: (value) => Array.isArray(value) && value.every(accepts),
  fields,
});

function objectsWith(fields: Record<string, Form>): Form {
  const entries = Object.entries(fields);
  return listOf({
    expected: `an object with ${entries.map(([key, { expected }]) => `${key} (${expected})`).join(', ')}`,
    accepts: (item) => isJsonObject(item) && entries.every(([key, { accepts }]) => accepts(item[key])),
    fields,
  });
}

const schema: Record<keyof ContainerSettings, Form> = {
  retries: limit,
  user: text(),
  groups: listOf(text()),
  noExecMounts: listOf(text()),
  ulimits: objectsWith({
    name: text('a resource such as nofile', new RegExp(`^(${ulimitNames.join('|')})$`)),
    soft: limit,
    hard: limit,
  }),
  devices: objectsWith({ mountPath: text(), permissions: text('letters of rwm', /^[rwm]{1,3}$/) }),
  after: objectsWith({ container: text(), condition: text() }),
  writableNameFiles: flag,
  ownResolvers: flag,
  hostGatewayNames: listOf(text('a host name', /^[\w.-]+$/)),
};

/** Warnings are sent as headers, whose size clients limit. */
const maxWarnings = 5;
const quoted = (name: string): string => JSON.stringify(name.slice(0, 63));

/**
 * Warns about each part of the annotation that the agent ignores. Stored objects may have such parts, so they are
 * not refused. `path` is the field path of the metadata.
 */
export function containerSettingWarnings(
  annotations: Record<string, string> | undefined,
  path: string,
  {
    containers,
    initContainers = [],
  }: { containers: { name: string }[]; initContainers?: { name: string }[] },
): string[] {
  const json = annotations?.[containersAnnotation];
  if (json === undefined) return [];
  const names = new Set([...containers, ...initContainers].map(({ name }) => name));
  const warnings: string[] = [];
  for (const problem of ignoredSettings(tryParseJson(json), names))
    if (warnings.push(`${path}.annotations[${containersAnnotation}]: ${problem}`) === maxWarnings) break;
  return warnings;
}

function* ignoredSettings(all: unknown, containers: ReadonlySet<string>): Generator<string> {
  if (!isJsonObject(all)) return yield 'the annotation is ignored, because it is not a JSON object';
  for (const [name, own] of Object.entries(all))
    if (!containers.has(name)) yield `${quoted(name)} is ignored, because no container has that name`;
    else if (!isJsonObject(own)) yield `${name} is ignored, because it is not an object`;
    else {
      yield* ignoredFields(own, schema, name);
      const { after = [] }: ContainerSettings = schema.after.accepts(own['after']) ? own : {};
      for (const { container, condition } of after)
        if (!containers.has(container)) yield `${name}.after: no container is named ${quoted(container)}`;
        else if (!['Started', 'Ready', 'Complete'].includes(condition))
          yield `${name}.after: ${quoted(condition)} is read as Started; use Started, Ready or Complete`;
    }
}

function* ignoredFields(object: object, fields: Record<string, Form>, path: string): Generator<string> {
  for (const [key, value] of Object.entries(object)) {
    const form = Object.hasOwn(fields, key) ? fields[key] : undefined;
    if (!form)
      yield `${path}: unknown field ${quoted(key)} is ignored; use ${Object.keys(fields).join(', ')}`;
    else if (!form.accepts(value)) yield `${path}.${key} is ignored, because it is not ${form.expected}`;
    else if (form.fields) for (const item of value) yield* ignoredFields(item, form.fields, `${path}.${key}`);
  }
}
