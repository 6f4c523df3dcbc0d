/**
 * The typed client: what every component, the CLI and user programs see of the API.
 * `HttpClient` (http-client.ts) implements it over TLS; the test harness implements it over an
 * in-process server. All errors are ApiErrors.
 */
import type { Resource } from '../api/kinds/resources.ts';
import type { KubeObject, ObjectList, WatchEvent } from '../api/meta/object-meta.ts';
import type { ClientNodeObject } from './client-node-objects.ts';

// Fields that may be absent may be undefined as well, for programs with `exactOptionalPropertyTypes`.

/** Where an object is. `namespace` is absent for cluster-scoped kinds. */
export interface ObjectKey {
  namespace?: string | undefined;
  name: string;
}

export interface GetParameters {
  /** With `Exact`: the object as it was then. Otherwise: not older than this; "0": any cached state. */
  resourceVersion?: string | undefined;
  resourceVersionMatch?: 'Exact' | 'NotOlderThan' | undefined;
  /** Milliseconds since 1970: as it was then, weeks back, for kinds that people write. */
  at?: number | undefined;
  /** A revision: what a ConfigMap or Secret had in it then, also when it is deleted since. */
  asOf?: string | undefined;
  signal?: AbortSignal | undefined;
}

export interface ListParameters {
  /** Absent: all namespaces. */
  namespace?: string | undefined;
  labelSelector?: string | undefined;
  fieldSelector?: string | undefined;
  limit?: number | undefined;
  continue?: string | undefined;
  resourceVersion?: string | undefined;
  resourceVersionMatch?: 'Exact' | 'NotOlderThan' | undefined;
  /** Milliseconds since 1970: as it was then, weeks back, for kinds that people write. */
  at?: number | undefined;
  signal?: AbortSignal | undefined;
}

export interface WatchParameters
  extends Pick<ListParameters, 'namespace' | 'labelSelector' | 'fieldSelector' | 'signal'> {
  /** Events after this version; absent or "0": begins with the current objects as ADDED. */
  resourceVersion?: string | undefined;
  /** For how long the caller has had that version: tells a server whose store was restored since that it is of no use. */
  heldMs?: number | undefined;
  /** The server ends the watch after so long; clients then go on from the last version. */
  timeoutSeconds?: number | undefined;
  sendInitialEvents?: boolean | undefined;
}

export interface WriteParameters {
  /** Check and answer, but store nothing. */
  dryRun?: boolean | undefined;
  fieldManager?: string | undefined;
  fieldValidation?: 'Strict' | 'Warn' | 'Ignore' | undefined;
  signal?: AbortSignal | undefined;
}

export interface DeleteParameters {
  gracePeriodSeconds?: number | undefined;
  propagationPolicy?: 'Background' | 'Foreground' | 'Orphan' | undefined;
  preconditions?: { uid?: string | undefined; resourceVersion?: string | undefined } | undefined;
  dryRun?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

export type Patch =
  | { type: 'merge'; body: Record<string, unknown> }
  | { type: 'json'; body: { op: string; path: string; value?: unknown; from?: string }[] }
  /** Kubernetes' own: objects in lists are merged by their key, such as containers by name. Not for custom kinds. */
  | { type: 'strategic'; body: Record<string, unknown> }
  /** Server-side apply: the object as `fieldManager` wants it, which is made if it is not there. */
  | {
      type: 'apply';
      body: KubeObject;
      fieldManager: string;
      /** Take over fields that others have set otherwise; else they are a Conflict. */
      force?: boolean;
    };

/** One task to put on one node. `uid`, when given, must still be the task's. */
export interface Bind {
  namespace: string;
  name: string;
  uid?: string;
  node: string;
  /** On cpu and memory that others reserve and do not use; only for tasks of the bands batch and best-effort. */
  lent?: boolean;
  /** With any, the task is not bound but nominated: room comes when these have ended. */
  evictions?: readonly Eviction[];
}

/** One task to tell to end, with its grace period. */
export interface Eviction {
  namespace: string;
  name: string;
  uid?: string;
  /** One CamelCase word, and the same for people. */
  reason: string;
  message: string;
  /** It goes although its disruption budget cannot spare it, as the last resort of a more important task. */
  overridesBudget?: boolean;
}

/** What a scheduler decided, to be checked against the truth and done. */
export interface Plan {
  /** AllOrNothing: one refused bind refuses all. */
  mode: 'AllOrNothing' | 'Incremental';
  /** Refuse nodes whose allocation changed after this resourceVersion, whether or not the tasks would fit. */
  revision?: string;
  binds: readonly Bind[];
  /** Only with AllOrNothing, where with any eviction all tasks are nominated, none is bound. */
  evictions?: readonly Eviction[];
}

/** What became of each bind, in order: `undefined` means bound, or nominated. */
export type BindResult = Error | undefined;

/** An object on its way to being created: the server fills in what is missing. */
export type Draft<T extends KubeObject> = DeepPartial<T> & {
  metadata: {
    name?: string | undefined;
    generateName?: string | undefined;
    namespace?: string | undefined;
  };
};

export type DeepPartial<T> = T extends (infer Item)[]
  ? DeepPartial<Item>[]
  : T extends object
    ? { [K in keyof T]?: DeepPartial<T[K]> | undefined }
    : T;

/** One write, as data. */
export type Write =
  | { verb: 'create'; resource: Resource<KubeObject>; draft: Draft<KubeObject> }
  | { verb: 'update'; resource: Resource<KubeObject>; object: KubeObject; subresource?: 'status' }
  | {
      verb: 'patch';
      resource: Resource<KubeObject>;
      key: ObjectKey;
      patch: Patch;
      subresource?: 'status' | 'scale' | 'resize' | 'approval';
    }
  | {
      verb: 'delete';
      resource: Resource<KubeObject>;
      key: ObjectKey;
      options?: Pick<DeleteParameters, 'gracePeriodSeconds' | 'propagationPolicy' | 'preconditions'>;
    };

export interface Client {
  get<T extends KubeObject>(resource: Resource<T>, key: ObjectKey, parameters?: GetParameters): Promise<T>;
  list<T extends KubeObject>(resource: Resource<T>, parameters?: ListParameters): Promise<ObjectList<T>>;
  /** Ends when the server ends the stream or `signal` aborts; throws ApiError Expired when the version is gone. */
  watch<T extends KubeObject>(
    resource: Resource<T>,
    parameters: WatchParameters,
  ): AsyncIterable<WatchEvent<T>>;
  /** Like `update` and `updateStatus`, also accepts the object types of @kubernetes/client-node. */
  create<T extends KubeObject, Model = never>(
    resource: Resource<T>,
    draft: Draft<T> | ClientNodeObject<Model>,
    parameters?: WriteParameters,
  ): Promise<T>;
  /** Replaces the object; Conflict when its resourceVersion is no longer the current one. */
  update<T extends KubeObject, Model = never>(
    resource: Resource<T>,
    object: T | ClientNodeObject<Model>,
    parameters?: WriteParameters,
  ): Promise<T>;
  updateStatus<T extends KubeObject, Model = never>(
    resource: Resource<T>,
    object: T | ClientNodeObject<Model>,
    parameters?: WriteParameters,
  ): Promise<T>;
  patch<T extends KubeObject>(
    resource: Resource<T>,
    key: ObjectKey,
    patch: Patch,
    parameters?: WriteParameters & { subresource?: 'status' | 'scale' | 'resize' | 'approval' },
  ): Promise<T>;
  delete<T extends KubeObject>(
    resource: Resource<T>,
    key: ObjectKey,
    parameters?: DeleteParameters,
  ): Promise<void>;
  /** Up to 100 writes that are stored at one revision or not at all. Throws what the first that is refused was answered with. */
  transact(writes: readonly Write[], parameters?: WriteParameters): Promise<KubeObject[]>;
  /** Binds in bulk. Rejects when the plan as a whole is wrong, or cannot evict all or nothing. */
  commit(plan: Plan): Promise<BindResult[]>;
  /** Any other path, parsed from JSON (discovery, OpenAPI, version). */
  raw(
    path: string,
    options?: {
      method?: string;
      body?: unknown;
      accept?: string;
      contentType?: string;
      signal?: AbortSignal;
      /** In which the answer must come; default: the client's. */
      deadlineMs?: number;
    },
  ): Promise<unknown>;
  /** Any other path, as a stream of bytes (logs; with `accept`, also watches in another form, such as Table). */
  stream(path: string, signal?: AbortSignal, accept?: string): AsyncIterable<Buffer>;
}
