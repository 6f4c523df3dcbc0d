/**
 * In-place resize of a running task's containers (KEP-1287). Each container has three sets of resources. The
 * desired resources are in the spec. The allocated resources are in `allocatedResources` of the container's
 * status. The resources in effect on the node are in `resources` of the container's status.
 *
 *    resize ─▶ fits: allocated, PodResizeInProgress ─▶ agent applies it ─▶ condition cleared, surplus released
 *           └─▶ does not fit: PodResizePending (Deferred | Infeasible); the task keeps its old resources
 */

import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../meta/conditions.ts';
import { diskBandwidth, networkBandwidth } from './bandwidth.ts';
import { sandboxOf } from './sandboxes.ts';
import type { Container } from './task-container.ts';
import { qosClass } from './task-qos.ts';
import { hasTaskResources } from './task-resources.ts';
import type { Task, TaskSpec, TaskStatus } from './task-schema.ts';

export const resizePending = 'PodResizePending';
export const resizeInProgress = 'PodResizeInProgress';

const resizable = ['cpu', 'memory', networkBandwidth, diskBandwidth];

type Containers = Pick<TaskSpec, 'containers' | 'initContainers'>;

/** Returns a copy of `spec` with the container resources from `proposed`. Containers are matched by name. */
export function withResources<S extends Containers>(spec: S, proposed: Containers): S {
  const take = <C extends Container>(own: C[], theirs: readonly Container[]): C[] =>
    own.map((container) => {
      const resources = theirs.find(({ name }) => name === container.name)?.resources;
      return resources ? { ...container, resources } : container;
    });
  return {
    ...spec,
    containers: take(spec.containers, proposed.containers),
    ...(spec.initContainers
      ? { initContainers: take(spec.initContainers, proposed.initContainers ?? []) }
      : {}),
  };
}

/** Validates a resize: which containers and resources may change, and that the QoS class stays the same. */
export function resizeCauses(next: TaskSpec, old: TaskSpec): Cause[] {
  if (hasTaskResources(old))
    return [forbidden('spec', 'Forbidden: pods with pod-level resources cannot be resized')];
  const causes = next.containers.flatMap((container, index) =>
    containerCauses(container, old.containers[index]!, `spec.containers[${index}]`),
  );
  const inits = (next.initContainers ?? []).flatMap((container, index) => {
    const path = `spec.initContainers[${index}]`;
    const before = old.initContainers![index]!;
    const same = isDeepStrictEqual(container.resources, before.resources);
    if (same || container.restartPolicy === 'Always') return containerCauses(container, before, path);
    return [
      forbidden(
        `${path}.resources`,
        'only regular containers and sidecars can be resized, not other init containers',
      ),
    ];
  });
  const classes = [qosClass(old), qosClass(next)];
  const sameClass =
    classes[0] === classes[1]
      ? []
      : [
          forbidden(
            'spec',
            `a resize may not change the QoS class of the task from ${classes[0]} to ${classes[1]}`,
          ),
        ];
  const ofSandbox = sandboxOf(old.runtimeHandler)?.resizeProblem?.(next, old);
  return [...causes, ...inits, ...sameClass, ...(ofSandbox ? [forbidden('spec', ofSandbox)] : [])];
}

function containerCauses({ resources }: Container, old: Container, path: string): Cause[] {
  return (['requests', 'limits'] as const).flatMap((part) => {
    const [next = {}, before = {}] = [resources[part], old.resources[part]];
    const changed = [...new Set([...Object.keys(next), ...Object.keys(before)])].filter(
      (name) => next[name] !== before[name],
    );
    return changed.flatMap((name): Cause[] => {
      const field = `${path}.resources.${part}[${name}]`;
      if (!resizable.includes(name))
        return [forbidden(field, 'only cpu, memory and bandwidth can be resized')];
      return next[name] === undefined ? [forbidden(field, 'a resize may not remove a request or limit')] : [];
    });
  });
}

function forbidden(field: string, message: string): Cause {
  return { field, message, reason: 'FieldValueForbidden' };
}

/**
 * Returns whether the resources in the task's spec have been allocated on its node. This is false while a
 * resize is pending, because the task then still has its previous resources.
 */
export function isAdmitted({ status }: Pick<Task, 'status'>): boolean {
  return !isConditionTrue(status.conditions, resizePending);
}

/**
 * Returns the spec with the requests that are actually allocated. While a resize is pending, these are the
 * previous requests.
 */
export function admittedSpec(task: Pick<Task, 'spec' | 'status'>): TaskSpec {
  const { spec, status } = task;
  if (isAdmitted(task)) return spec;
  const held = <C extends Container>(container: C): C => {
    const all = [...(status.containerStatuses ?? []), ...(status.initContainerStatuses ?? [])];
    const requests = all.find(({ name }) => name === container.name)?.allocatedResources;
    return requests ? { ...container, resources: { ...container.resources, requests } } : container;
  };
  const { containers, initContainers = [] } = spec;
  return withResources(spec, {
    containers: containers.map(held),
    initContainers: initContainers.map(held),
  });
}

/**
 * Preserves the resize conditions across a status update. Only the API server may change PodResizePending. A
 * node agent may clear PodResizeInProgress only after it has observed the current generation. Mutates `next`.
 */
export function preserveResizeConditions(next: Task, old: Task): void {
  const { observedGeneration = 0 } = next.status;
  const isStale = observedGeneration < (old.metadata.generation ?? 0);
  const kept = isStale ? [resizePending, resizeInProgress] : [resizePending];
  const carried = kept.flatMap((type) => conditionOf(old.status.conditions, type) ?? []);
  const given: TaskStatus['conditions'] = next.status.conditions?.filter(({ type }) => !kept.includes(type));
  if (carried.length > 0 || given?.length !== next.status.conditions?.length)
    next.status.conditions = [...(given ?? []), ...carried];
}
