/** How a simulated agent follows its Pods: a new one gets an address and is ready at once, and a deleted one is removed. */
import { Pod, type Resource, Task } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { type KubeObject, timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { decideSimulated } from '../../../nodeagent/simulated/decide.ts';
import { podStatusOf } from '../pod-kubelet.ts';
import { subnetOf } from './blocks.ts';

/** The kind through which a system's agents see their Pods. */
export interface TaskKind<T extends KubeObject> {
  resource: Resource<T>;
  addressOf(task: T): string | undefined;
  running(task: T, address: string): T;
}

export const gantryTasks: TaskKind<Task> = {
  resource: Task,
  addressOf: ({ status }) => status.addresses?.[0],
  running(task, address) {
    const step = decideSimulated(task, systemClock.now());
    return { ...task, status: { ...(step.type === 'report' ? step : task).status, addresses: [address] } };
  },
};

export const kubernetesPods: TaskKind<Pod> = {
  resource: Pod,
  addressOf: ({ status }) => status.podIP,
  running(pod, ip) {
    const startTime = timestamp(systemClock.now());
    const status = { ...pod.status, ...podStatusOf(pod, 'Running', startTime), startTime };
    return { ...pod, status: { ...status, podIP: ip, podIPs: [{ ip }] } };
  },
};

/** Returns a function that takes all tasks of the node, and reports those that have changed. */
export function taskReporter<T extends KubeObject>(
  client: Client,
  node: string,
  { resource, addressOf, running }: TaskKind<T>,
): (tasks: readonly T[]) => Promise<void> {
  // The cache shows a write only after its watch event.
  const reported = new WeakSet<T>();
  let allocated = 0;
  const freeAddress = (tasks: readonly T[]): string => {
    const address = `${subnetOf(node)}.${2 + (allocated++ % 250)}`;
    return tasks.some((task) => addressOf(task) === address) ? freeAddress(tasks) : address;
  };
  return async (tasks) => {
    for (const task of tasks.filter((each) => !reported.has(each))) {
      const { metadata } = task;
      if (metadata.deletionTimestamp !== undefined) {
        const options = { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } };
        await client.delete(resource, metadata, options).catch(undefinedIfNotFound);
      } else if (addressOf(task) === undefined)
        await client.updateStatus(resource, running(task, freeAddress(tasks)));
      reported.add(task);
    }
  };
}
