/**
 * The objects in which causes are searched, indexed in linear time. A lookup of a kind that has not been read
 * finds nothing and is noted in `wanted`, so that the caller can read that kind and search again.
 *
 * Invariant: an object is reported as missing only if its kind has been read.
 */

import type { ControllersStatus } from '../../api/kinds/health/evidence.ts';
import { type Health, healthOf, type Related, relatedKindsOf } from '../../api/kinds/health/health.ts';
import { RelatedObjects } from '../../api/kinds/health/related.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { type Job, type Resource, Task } from '../../api/kinds/resources.ts';
import { didYouMean } from '../../api/meta/field-path.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import { idKey, idOf, type ObjectId } from './diagnosis.ts';
import { withoutProgramText } from './redaction.ts';

export type Kind = Resource<KubeObject>;

export interface ContainerLog {
  container: string;
  /** Not redacted. */
  lines: string[];
}

export interface GraphOptions extends ControllersStatus, Pick<Related, 'servedKinds'> {
  nowMs: number;
  /** The kinds that have been read. */
  kinds: readonly Kind[];
  /** The kinds that have been read in each namespace. If unset, `kinds` covers all namespaces. */
  namespaces?: ReadonlyMap<string, { kinds: readonly Kind[] }>;
  /** The logs that have been requested, by the UID of their task. */
  logs?: ReadonlyMap<string | undefined, ContainerLog | undefined>;
  /** The namespace for which suggested commands need no `-n`. */
  defaultNamespace?: string | undefined;
}

/** Limits the search for a similar name, so that many problems in a large namespace do not take quadratic time. */
export const maxCandidates = 200;

export const typeOf = ({ apiVersion, kind }: Pick<KubeObject, 'apiVersion' | 'kind'>): string =>
  `${apiVersion} ${kind}`;

const indexKeys: Record<'name' | 'owner' | 'job', (object: KubeObject) => string | undefined> = {
  name: ({ metadata }) => metadata.name,
  owner: (object) => controllerOf(object)?.uid,
  job: ({ metadata }) => metadata.labels?.[jobNameLabel],
};

export class ObjectGraph {
  readonly wanted = new Set<Kind>();
  readonly wantedNamespaces = new Map<string, Set<Kind>>();
  readonly wantedLogs = new Set<Task>();
  readonly nowMs: number;
  readonly defaultNamespace: string | undefined;
  readonly #options: GraphOptions;
  readonly #read: Set<string>;
  readonly healthInputs: Related & { objects: RelatedObjects };
  readonly #byScope: Map<string, KubeObject[]>;
  readonly #indexes = new Map<string, Map<string | undefined, KubeObject[]>>();
  readonly #health = new Map<KubeObject, Health | undefined>();

  constructor(objects: readonly KubeObject[], options: GraphOptions) {
    const { nowMs, kinds, defaultNamespace, controllersDownSince } = options;
    const scopeOf = (object: KubeObject): string => `${typeOf(object)} ${object.metadata.namespace}`;
    this.defaultNamespace = defaultNamespace;
    this.nowMs = nowMs;
    this.#options = options;
    this.#read = new Set(kinds.map(typeOf));
    this.healthInputs = {
      nowMs,
      controllersDownSince,
      objects: new RelatedObjects(objects),
      hasRead: (kind, from) => this.#covers(kind, from),
      servedKinds: () => options.servedKinds?.(),
    };
    this.#byScope = Map.groupBy(objects, scopeOf);
  }

  /** Returns a copy in which one object is replaced, added or removed. */
  with(id: ObjectId, replacement: KubeObject | undefined): ObjectGraph {
    const others = [...this.#byScope.values()]
      .flat()
      .filter((each) => each.metadata.name !== id.name || idKey(idOf(each)) !== idKey(id));
    return new ObjectGraph(replacement ? [...others, replacement] : others, this.#options);
  }

  /** Returns the log that shows the task's failure, or its recent log if it has not failed. */
  containerLogOf(task: Task): ContainerLog | undefined {
    const { logs } = this.#options;
    if (!logs?.has(task.metadata.uid)) this.wantedLogs.add(task);
    return logs?.get(task.metadata.uid);
  }

  logOf(task: Task): string[] {
    return this.containerLogOf(task)?.lines ?? [];
  }

  hasRead(...kinds: Kind[]): boolean {
    const unread = kinds.filter((kind) => !this.#read.has(typeOf(kind)));
    for (const kind of unread) this.wanted.add(kind);
    return unread.length === 0;
  }

  health(object: KubeObject): Health | undefined {
    if (!this.#health.has(object)) {
      const { nowMs, controllersDownSince } = this.healthInputs;
      const isComplete = relatedKindsOf(object)
        .map((kind) => this.#covers(kind, object))
        .every(Boolean);
      const found = healthOf(object, isComplete ? this.healthInputs : { nowMs, controllersDownSince });
      this.#health.set(object, found && { ...found, message: withoutProgramText(found.message) });
    }
    return this.#health.get(object);
  }

  /** Returns the index for lookups by selector and by claim. Marks `kinds` as wanted if they have not been read. */
  related(...kinds: Kind[]): RelatedObjects {
    this.hasRead(...kinds);
    return this.healthInputs.objects;
  }

  /** Lists the objects of a kind. Like all lookups here, it covers only the namespace of `from`. */
  list<T extends KubeObject>(kind: Resource<T>, from: KubeObject): readonly T[] {
    return (this.#byScope.get(this.#scope(kind, from)) ?? []) as T[];
  }

  get<T extends KubeObject>(kind: Resource<T>, from: KubeObject, name: string | undefined): T | undefined {
    return name === undefined ? undefined : this.#index(kind, from, 'name').get(name)?.at(-1);
  }

  isMissing(kind: Kind, from: KubeObject, name: string): boolean {
    return this.#covers(kind, from) && !this.get(kind, from, name);
  }

  similarName(kind: Kind, from: KubeObject, name: string): string | undefined {
    const others = this.list(kind, from)
      .slice(0, maxCandidates)
      .filter(({ metadata }) => metadata.uid !== from.metadata.uid);
    return didYouMean(
      name,
      others.map(({ metadata }) => metadata.name),
    );
  }

  ownedBy<T extends KubeObject>(kind: Resource<T>, owner: KubeObject): readonly T[] {
    return this.#index(kind, owner, 'owner').get(owner.metadata.uid) ?? [];
  }

  /** Returns the object's controller if it is of one of the given kinds. */
  ownerOf<T extends KubeObject>(object: KubeObject, kinds: readonly Resource<T>[]): T | undefined {
    const owner = controllerOf(object);
    const kind =
      owner && kinds.find(({ apiVersion, kind }) => kind === owner.kind && apiVersion === owner.apiVersion);
    return kind && this.get(kind, object, owner?.name);
  }

  tasksOf(job: Job): readonly Task[] {
    return this.#index(Task, job, 'job').get(job.metadata.name) ?? [];
  }

  /** Builds each index on its first use, because a healthy cluster needs almost none. */
  #index<T extends KubeObject>(
    kind: Resource<T>,
    from: KubeObject,
    by: keyof typeof indexKeys,
  ): Map<string | undefined, T[]> {
    const name = `${this.#scope(kind, from)} ${by}`;
    if (!this.#indexes.has(name)) this.#indexes.set(name, Map.groupBy(this.list(kind, from), indexKeys[by]));
    return this.#indexes.get(name) as Map<string | undefined, T[]>;
  }

  /** Returns whether the kind has been read in the object's namespace. */
  #covers(kind: Kind, { metadata: { namespace } }: KubeObject): boolean {
    const { namespaces } = this.#options;
    const isRead = this.hasRead(kind);
    if (!namespaces || !kind.namespaced || namespace === undefined) return isRead;
    if (namespaces.get(namespace)?.kinds.includes(kind)) return true;
    this.wantedNamespaces.set(namespace, (this.wantedNamespaces.get(namespace) ?? new Set<Kind>()).add(kind));
    return false;
  }

  #scope(kind: Kind, from: KubeObject): string {
    this.#covers(kind, from);
    return `${typeOf(kind)} ${kind.namespaced ? from.metadata.namespace : undefined}`;
  }
}
