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
  const text = task.metadata.annotations?.[containersAnnotation];
  const all = tryParseJson(text);
  const own = isJsonObject(all) && Object.hasOwn(all, container) ? all[container] : undefined;
  if (!isJsonObject(own)) return {};
  return Object.fromEntries(
    Object.entries(checks).flatMap(([key, isValid]) => (isValid(own[key]) ? [[key, own[key]]] : [])),
  );
}

type Check = (value: unknown) => boolean;

const isText: Check = (value) => typeof value === 'string';
const isTextList: Check = (value) => Array.isArray(value) && value.every(isText);
const isFlag: Check = (value) => typeof value === 'boolean';
const isLimit: Check = (value) => Number.isSafeInteger(value) && (value as number) >= -1;
const listOf =
  (fields: Record<string, Check>): Check =>
  (value) =>
    Array.isArray(value) &&
    value.every(
      (item) => isJsonObject(item) && Object.entries(fields).every(([key, check]) => check(item[key])),
    );

const checks: Record<keyof ContainerSettings, Check> = {
  retries: isLimit,
  user: isText,
  groups: isTextList,
  noExecMounts: isTextList,
  ulimits: listOf({
    name: (name) => ulimitNames.some((each) => each === name),
    soft: isLimit,
    hard: isLimit,
  }),
  devices: listOf({
    mountPath: isText,
    permissions: (text) => isText(text) && /^[rwm]{1,3}$/.test(`${text}`),
  }),
  after: listOf({ container: isText, condition: isText }),
  writableNameFiles: isFlag,
  ownResolvers: isFlag,
  hostGatewayNames: (value) =>
    Array.isArray(value) && value.every((name) => isText(name) && /^[\w.-]+$/.test(name)),
};
