/** Metric families for Tasks, using kube-state-metrics' names for Pods. */
import { shownOwners } from '../../kinds/pods/pod-owner.ts';
import type { ContainerStatus, Task } from '../../kinds/tasks/task.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { controllerOf, type OwnerReference } from '../../meta/object-meta.ts';
import { milliCpu, wholeUnits } from '../../meta/quantity.ts';
import {
  conditionStatuses,
  type Family,
  gauge,
  gauges,
  oneOf,
  ownerSamples,
  type Sample,
  seconds,
} from './family.ts';

const phases = ['Pending', 'Succeeded', 'Failed', 'Unknown', 'Running'];

function* ofContainers(
  { status }: Task,
  read: (container: ContainerStatus) => Iterable<Sample>,
): Generator<Sample> {
  for (const container of status.containerStatuses ?? [])
    for (const [labels, value] of read(container)) yield [{ container: container.name, ...labels }, value];
}

/** Yields each container's requests or limits, in cores, bytes or plain counts. */
function* resourceSamples({ spec }: Task, part: 'requests' | 'limits'): Generator<Sample> {
  for (const { name, resources } of spec.containers)
    for (const [resource, amount] of Object.entries(resources?.[part] ?? {}))
      yield [
        {
          container: name,
          node: spec.nodeName,
          resource: resource.replaceAll(/[^a-zA-Z0-9]/g, '_'),
          unit: unitOf(resource),
        },
        resource === 'cpu' ? milliCpu(amount) / 1000 : wholeUnits(amount),
      ];
}

/**
 * Returns the owner of the task as the Pod API reports it. A Kubernetes workload, such as a Deployment, runs
 * its tasks through a Gantry job. For such a task, the result is the Kubernetes workload rather than the job.
 */
function ownerOf(task: Task): OwnerReference | undefined {
  return controllerOf({ ...task, metadata: { ...task.metadata, ...shownOwners(task.metadata) } });
}

export function unitOf(resource: string): string {
  if (resource === 'cpu') return 'core';
  return /^(memory|storage|ephemeral-storage|hugepages-)/.test(resource) ? 'byte' : 'integer';
}

const isWaiting = ({ state }: ContainerStatus): boolean => state.waiting !== undefined;

export const podFamilies: readonly Family<Task>[] = [
  gauges('kube_pod_info', 'Information about pod.', (task) => [
    [
      {
        host_ip: task.status.hostIP,
        pod_ip: task.status.addresses?.[0],
        node: task.spec.nodeName,
        created_by_kind: ownerOf(task)?.kind,
        created_by_name: ownerOf(task)?.name,
        priority_class: task.spec.priorityClassName,
      },
      1,
    ],
  ]),
  gauges('kube_pod_owner', "Information about the Pod's owner.", (task) => ownerSamples(ownerOf(task))),
  gauge('kube_pod_created', 'Unix creation timestamp', ({ metadata }) => seconds(metadata.creationTimestamp)),
  gauge('kube_pod_start_time', 'Start time in unix timestamp for a pod.', ({ status }) =>
    seconds(status.startTime),
  ),
  gauge('kube_pod_completion_time', 'Completion time in unix timestamp for a pod.', ({ status }) =>
    seconds(status.finishTime),
  ),
  gauge('kube_pod_deletion_timestamp', 'Unix deletion timestamp', ({ metadata }) =>
    seconds(metadata.deletionTimestamp),
  ),
  gauges('kube_pod_status_phase', 'The pods current phase.', ({ status }) =>
    oneOf('phase', phases, status.phase),
  ),
  gauges('kube_pod_status_ready', 'Describes whether the pod is ready to serve requests.', ({ status }) =>
    oneOf(
      'condition',
      conditionStatuses,
      (conditionOf(status.conditions, 'Ready')?.status ?? 'False').toLowerCase(),
    ),
  ),
  gauges(
    'kube_pod_status_scheduled',
    'Describes the status of the scheduling process for the pod.',
    ({ spec }) => oneOf('condition', conditionStatuses, String(spec.nodeName !== undefined)),
  ),
  gauges('kube_pod_status_reason', 'The pod status reasons', ({ status }) =>
    status.reason === undefined ? [] : [[{ reason: status.reason }, 1]],
  ),
  gauges('kube_pod_container_info', 'Information about a container in a pod.', (task) =>
    ofContainers(task, ({ image, imageID, containerID }) => [
      [{ image, image_id: imageID, container_id: containerID }, 1],
    ]),
  ),
  gauges(
    'kube_pod_container_status_ready',
    'Describes whether the containers readiness check succeeded.',
    (task) => ofContainers(task, ({ ready }) => [[{}, ready]]),
  ),
  gauges(
    'kube_pod_container_status_running',
    'Describes whether the container is currently in running state.',
    (task) => ofContainers(task, ({ state }) => [[{}, state.running !== undefined]]),
  ),
  gauges(
    'kube_pod_container_status_waiting',
    'Describes whether the container is currently in waiting state.',
    (task) => ofContainers(task, (container) => [[{}, isWaiting(container)]]),
  ),
  gauges(
    'kube_pod_container_status_waiting_reason',
    'Describes the reason the container is currently in waiting state.',
    (task) =>
      ofContainers(task, ({ state }) =>
        state.waiting?.reason ? [[{ reason: state.waiting.reason }, 1]] : [],
      ),
  ),
  gauges(
    'kube_pod_container_status_terminated',
    'Describes whether the container is currently in terminated state.',
    (task) => ofContainers(task, ({ state }) => [[{}, state.terminated !== undefined]]),
  ),
  gauges(
    'kube_pod_container_status_terminated_reason',
    'Describes the reason the container is currently in terminated state.',
    (task) =>
      ofContainers(task, ({ state }) =>
        state.terminated?.reason ? [[{ reason: state.terminated.reason }, 1]] : [],
      ),
  ),
  gauges(
    'kube_pod_container_status_last_terminated_reason',
    'Describes the last reason the container was in terminated state.',
    (task) =>
      ofContainers(task, ({ lastState }) => {
        const reason = lastState?.terminated?.reason;
        return reason ? [[{ reason }, 1]] : [];
      }),
  ),
  {
    ...gauges(
      'kube_pod_container_status_restarts_total',
      'The number of container restarts per container.',
      (task) => ofContainers(task, ({ restartCount }) => [[{}, restartCount]]),
    ),
    type: 'counter',
  },
  gauges(
    'kube_pod_container_resource_requests',
    'The amount of a resource that a container requests.',
    (task) => resourceSamples(task, 'requests'),
  ),
  gauges('kube_pod_container_resource_limits', 'The limit of a container for a resource.', (task) =>
    resourceSamples(task, 'limits'),
  ),
];
