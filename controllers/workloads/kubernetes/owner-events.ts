/**
 * Records the events of a Gantry Job on its owning Kubernetes workload as well, because users look at the
 * object that they created.
 */
import { isOfWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import { type Job, ReplicaSet } from '../../../api/kinds/resources.ts';
import { controllerOf, type KubeObject, type OwnerReference } from '../../../api/meta/object-meta.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';

export type Events = Pick<EventRecorder, 'record'>;

/** Returns a reference to the Kubernetes workload that owns the job, if any. */
export function workloadOf(job: Job): KubeObject | undefined {
  const owner = controllerOf(job);
  // Skip owners from Gantry's own API group, such as CronJob and Workflow, which record their own events.
  if (!owner || owner.apiVersion === job.apiVersion) return undefined;
  return referenceTo(owner, job);
}

function referenceTo({ apiVersion, kind, name, uid }: OwnerReference, job: Job): KubeObject {
  const { namespace } = job.metadata;
  return { apiVersion, kind, metadata: { name, uid, ...(namespace === undefined ? {} : { namespace }) } };
}

export function withOwnerEvents(events: Events, job: Job): Events {
  const workload = workloadOf(job);
  return workload ? alsoOn(workload, events) : events;
}

/**
 * Returns the recorder for events about creating and deleting a job's tasks. `set` is the tasks' ReplicaSet, if
 * any. As in Kubernetes, successes are recorded only on the workload that the Pods show as their owner. Warnings
 * are also recorded on the job and its owner.
 */
export function taskEvents(events: Events, job: Job, set?: { name: string; uid: string }): Events {
  const { apiVersion, kind } = ReplicaSet;
  const isShared = set !== undefined && set.uid !== controllerOf(job)?.uid;
  const sharingSet = isShared
    ? referenceTo({ apiVersion, kind, name: set.name, uid: set.uid }, job)
    : undefined;
  const podOwner = sharingSet ?? (isOfWorkload(job.spec.template.metadata) ? workloadOf(job) : undefined);
  return {
    record(object, event) {
      if (podOwner && event.type === 'Normal') return events.record(podOwner, event);
      withOwnerEvents(events, job).record(object, event);
      if (sharingSet) events.record(sharingSet, event);
    },
  };
}

/** Records each event on the given objects instead of the one that the caller names. */
export function onlyOn(objects: readonly KubeObject[], events: Events): Events {
  return {
    record(_object, event) {
      for (const object of objects) events.record(object, event);
    },
  };
}

function alsoOn(workload: KubeObject, events: Events): Events {
  return {
    record(object, event) {
      events.record(object, event);
      events.record(workload, event);
    },
  };
}
