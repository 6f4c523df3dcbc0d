/** Resolves the task and container that a log or streaming request targets. */

import { annotatedContainer } from '../../kinds/tasks/default-container.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Call } from '../call.ts';
import { readObject } from './get.ts';

/** Returns the task named in the request. Throws ApiError NotFound. */
export async function taskOf(call: Call): Promise<Task> {
  return (await readObject(call)).parse<Task>();
}

/**
 * Returns the task that a log, exec, attach or port-forward request should connect to. Normally that is the
 * task named in the URL. However, a Mesos task can run inside the containers of an executor, which is a
 * separate Task object. In that case, the executor is returned. Throws ApiError NotFound if either object
 * does not exist.
 */
export async function runningTaskOf(call: Call): Promise<Task> {
  const task = await taskOf(call);
  const { executor } = task.spec;
  return executor ? taskOf({ ...call, path: { ...call.path, name: executor.task } }) : task;
}

/**
 * Validates the requested container name, which may be an init or ephemeral container. Defaults to the
 * annotated container, or to the only main one. Throws ApiError BadRequest.
 */
export function containerOf(task: Task, requested: string | null): string {
  const { metadata, spec } = task;
  const wanted = requested || annotatedContainer(task);
  const { initContainers = [], ephemeralContainers = [] } = spec;
  const all = [...spec.containers, ...initContainers, ...ephemeralContainers].map(({ name }) => name);
  if (wanted === undefined) {
    if (spec.containers.length === 1) return all[0]!;
    throw new ApiError(
      'BadRequest',
      `a container name must be specified for task ${metadata.name}, choose one of: [${all.join(' ')}]`,
    );
  }
  if (all.includes(wanted)) return wanted;
  throw new ApiError(
    'BadRequest',
    `container ${wanted} is not valid for task ${metadata.name}, choose one of: [${all.join(' ')}]`,
  );
}
