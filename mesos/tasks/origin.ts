/** What a task keeps of the words it was launched with: all that its scheduler is to hear again. Pure. */
import type { Task } from '../../api/kinds/resources.ts';
import type { Labels, TaskInfo } from '../../client/mesos/messages.ts';

export const originAnnotation = 'gantry.dev/mesos';

/** One of Mesos' tasks. */
export interface Member {
  id: string;
  name: string;
  /** Which container it is. */
  container: string;
  labels?: Labels;
  discovery?: TaskInfo['discovery'];
  isHealthChecked?: boolean;
  /** The type of its check, which says how it is and ends nobody. */
  check?: 'COMMAND' | 'HTTP' | 'TCP';
}

export interface Origin {
  /** As Mesos' ids, whatever the objects are called. */
  framework: string;
  agent: string;
  executor?: string;
  role: string;
  /** What its framework was prepared for when it was launched. */
  capabilities: string[];
  tasks: Member[];
}

export function originAnnotations(origin: Origin): Record<string, string> {
  return { [originAnnotation]: JSON.stringify(origin) };
}

/** By the annotations they were read from: tasks are asked about often, and never changed in place. */
const origins = new WeakMap<object, Origin>();

/** Undefined for tasks that no framework launched. */
export function originOf({
  metadata: { annotations },
}: {
  metadata: Partial<Task['metadata']>;
}): Origin | undefined {
  const text = annotations?.[originAnnotation];
  if (!annotations || text === undefined) return undefined;
  const origin = origins.get(annotations) ?? (JSON.parse(text) as Origin);
  origins.set(annotations, origin);
  return origin;
}
