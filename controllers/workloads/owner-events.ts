/**
 * Records the events of a Gantry Job on its owning Kubernetes workload as well, because users look at the
 * object that they created.
 */
import type { Job } from '../../api/kinds/resources.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';

export type Events = Pick<EventRecorder, 'record'>;

/** Returns a reference to the Kubernetes workload that owns the job, if any. */
export function workloadOf(job: Job): KubeObject | undefined {
  const owner = controllerOf(job);
  // Skip owners from Gantry's own API group, such as its CronJob and Workflow. They record their own events,
  // so the job's events need not be copied to them.
  if (!owner || owner.apiVersion === job.apiVersion) return undefined;
  const { apiVersion, kind, name, uid } = owner;
  const { namespace } = job.metadata;
  return { apiVersion, kind, metadata: { name, uid, ...(namespace === undefined ? {} : { namespace }) } };
}

export function withOwnerEvents(events: Events, job: Job): Events {
  const workload = workloadOf(job);
  if (!workload) return events;
  return {
    record(object, event) {
      events.record(object, event);
      events.record(workload, event);
    },
  };
}
