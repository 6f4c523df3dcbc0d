/** The task annotation that stores the Mesos launch details needed for later status updates. */
import type { Task } from '../../api/kinds/resources.ts';
import type { Labels, TaskInfo } from '../../client/mesos/messages.ts';
import { getOrCreate } from '../../lib/maps.ts';

/** Annotation on Task, set by the Mesos master. The launch details that later status updates need, as JSON. */
export const originAnnotation = 'gantry.dev/mesos';

/**
 * A Mesos task that runs as part of a Gantry task. A Gantry task that runs a Mesos task group has several of
 * these.
 */
export interface Member {
  id: string;
  name: string;
  /** The name of the container that runs this Mesos task. */
  container: string;
  labels?: Labels;
  discovery?: TaskInfo['discovery'];
  isHealthChecked?: boolean;
  /**
   * The type of the task's Mesos check. Unlike a health check, it only reports results and never kills the
   * task.
   */
  check?: 'COMMAND' | 'HTTP' | 'TCP';
}

export interface Origin {
  /**
   * The Mesos framework ID. The framework, agent and executor IDs may differ from the names of the
   * corresponding API objects.
   */
  framework: string;
  agent: string;
  executor?: string;
  role: string;
  /**
   * The optional Mesos features, such as PARTITION_AWARE, that the framework supported when it launched the
   * task. They determine which task states the master may report for this task.
   */
  capabilities: string[];
  tasks: Member[];
}

export function originAnnotations(origin: Origin): Record<string, string> {
  return { [originAnnotation]: JSON.stringify(origin) };
}

/**
 * Caches the parsed Mesos launch details of each task, keyed by the task's annotations object. Caching helps
 * because tasks are read often. It is safe because tasks are never mutated in place.
 */
const origins = new WeakMap<object, Origin>();

/** Returns a task's Mesos launch details, or undefined if no framework launched it. */
export function originOf({
  metadata: { annotations },
}: {
  metadata: Partial<Task['metadata']>;
}): Origin | undefined {
  const text = annotations?.[originAnnotation];
  if (!annotations || text === undefined) return undefined;
  return getOrCreate(origins, annotations, () => JSON.parse(text) as Origin);
}
