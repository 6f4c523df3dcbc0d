/**
 * The contract for the task DNS names that nodes look up on demand, instead of receiving them in EndpointSlices
 * (design 0130). The API server, the `job-endpoints` controller and the node agent share it.
 */

import { agentLacks, nameLookupAnnotation } from '../nodes/agent-features.ts';
import type { Node } from '../nodes/node.ts';
import type { Task } from '../tasks/task.ts';
import { listeningPort } from '../tasks/task-request.ts';
import type { EndpointPort, EndpointSlice } from './endpoint-slice.ts';

/** Takes up to `maxKeysPerLookup` parameters `key`. Each is a `NameKey`, or `KEY@VERSION` if the caller has an answer. */
export const taskNamesPath = '/task-names';
export const maxKeysPerLookup = 32;

/** `job/NAMESPACE/NAME`, `address/IP`, or `namespace/NAME`, which asks only whether the namespace has such jobs. */
export type NameKey = `${'job' | 'address' | 'namespace'}/${string}`;

export function isNameKey(text: string): text is NameKey {
  return /^(job(\/[a-z\d-]{1,63}){2}|namespace\/[a-z\d-]{1,63}|address\/[\da-f.:]{2,45})$/.test(text);
}

export interface NameAnswer {
  key: NameKey;
  version: string;
  /** The ready tasks, in the form of a job's slices. Unset if the caller already has this version. */
  slices?: EndpointSlice[];
}

export interface NameAnswers {
  /** A large response covers only the first keys. */
  answers: NameAnswer[];
}

/** Returns whether the API server answers lookups for the job, which it does for Deployments and ReplicaSets. */
export function hasNamesOnDemand({ spec }: { spec: { update: { replicaSets?: unknown } } }): boolean {
  return spec.update.replicaSets !== undefined;
}

/** Returns the ports in a task's SRV records. */
export function ownPortsOf({ spec }: Task): EndpointPort[] {
  return [...spec.containers, ...(spec.initContainers ?? [])].flatMap(({ ports = [] }) =>
    ports.map((port) => ({
      name: port.name ?? '',
      protocol: port.protocol,
      port: listeningPort(port, spec),
    })),
  );
}

/** Returns whether the node's agent knows only the task names that are in EndpointSlices. */
export function needsPublishedNames(node: Node): boolean {
  return agentLacks(node, nameLookupAnnotation);
}
