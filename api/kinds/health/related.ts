/** Looks up the other objects on which an object's health depends, such as the tasks behind a Service. */

import { addToGroup } from '../../../lib/group-by.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { jobNameLabel } from '../jobs/job-labels.ts';
import { annotatedWorkload } from '../pods/pod-owner.ts';
import { Job, type Resource, type Service, Task } from '../resources.ts';
import { claimKeysOf } from '../tasks/task-references.ts';
import type { ControllersStatus } from './evidence.ts';

/** The namespaced kinds that the cluster serves, by `group/kind`. */
export type ServedKinds = ReadonlyMap<string, Resource<KubeObject>>;

export interface Related extends ControllersStatus {
  nowMs: number;
  /** The related objects. If unset, health is derived from the object alone, and may not name the cause. */
  objects?: RelatedObjects;
  /** Returns whether `objects` covers one of the `optionalKindsOf` an object. */
  hasRead?(kind: Resource<KubeObject>, from: KubeObject): boolean;
  /** Called only for an application with custom resources, which count only if there is a result. */
  servedKinds?(): ServedKinds | undefined;
}

/** Indexes the objects in linear time. One result serves any object. */
export function relatedIn(objects: Iterable<KubeObject>, nowMs: number): Related {
  return { nowMs, objects: new RelatedObjects(objects) };
}

export function isKind<T extends KubeObject>(
  object: KubeObject,
  { apiVersion, kind }: Resource<T>,
): object is T {
  return object.kind === kind && object.apiVersion === apiVersion;
}

/** Every lookup stays within the namespace of the object that it starts from. */
export class RelatedObjects {
  readonly #byKind: Map<string, KubeObject[]>;
  /** The index of each kind, built on its first use. */
  readonly #indexes = new Map<Resource<KubeObject>, Map<string, KubeObject[]>>();

  constructor(objects: Iterable<KubeObject>) {
    this.#byKind = Map.groupBy(objects, ({ kind }) => kind);
  }

  named<T extends KubeObject>(resource: Resource<T>, from: KubeObject, name: string): T | undefined {
    return this.#find(resource, from, `name ${name}`)[0];
  }

  ownedBy<T extends Job | Task>(resource: Resource<T>, owner: KubeObject): T[] {
    return this.#find(resource, owner, `owner ${owner.metadata.uid}`);
  }

  tasksThatMount(claim: KubeObject): Task[] {
    return this.#find(Task, claim, `claim ${claim.metadata.namespace}/${claim.metadata.name}`);
  }

  /** Returns the tasks that the Service selects, or the jobs whose tasks it would select. */
  selectedBy<T extends Job | Task>(resource: Resource<T>, service: Service): T[] {
    const selector = Object.entries(service.spec.selector ?? {});
    const [fewest = []] = selector
      .map(([key, value]) => this.#find(resource, service, `label ${key}=${value}`))
      .sort((left, right) => left.length - right.length);
    return fewest.filter((object) => selector.every(([key, value]) => taskLabels(object)[key] === value));
  }

  #find<T extends KubeObject>(resource: Resource<T>, { metadata }: KubeObject, term: string): T[] {
    const index =
      this.#indexes.get(resource) ??
      indexOf(this.#byKind.get(resource.kind)?.filter((each) => isKind(each, resource)) ?? []);
    this.#indexes.set(resource, index);
    return (index.get(`${metadata.namespace} ${term}`) ?? []) as T[];
  }
}

function indexOf(objects: readonly KubeObject[]): Map<string, KubeObject[]> {
  const index = new Map<string, KubeObject[]>();
  for (const object of objects)
    for (const term of termsOf(object)) {
      const key = `${object.metadata.namespace} ${term}`;
      addToGroup(index, key, object);
    }
  return index;
}

function termsOf(object: KubeObject): string[] {
  const { metadata } = object;
  if (!isKind(object, Task) && !isKind(object, Job)) return [`name ${metadata.name}`];
  const workload = annotatedWorkload(metadata);
  return [
    `name ${metadata.name}`,
    ...[...(metadata.ownerReferences ?? []), ...(workload ? [workload] : [])].map(
      ({ uid }) => `owner ${uid}`,
    ),
    ...Object.entries(taskLabels(object)).map(([key, value]) => `label ${key}=${value}`),
    ...(isKind(object, Task) ? claimKeysOf(object).map((key) => `claim ${key}`) : []),
  ];
}

/** Returns the labels of a task, or those that a job gives its tasks. */
export function taskLabels(object: KubeObject): Record<string, string> {
  const { name, labels = {} } = object.metadata;
  return isKind(object, Job) ? { ...object.spec.template.metadata?.labels, [jobNameLabel]: name } : labels;
}
