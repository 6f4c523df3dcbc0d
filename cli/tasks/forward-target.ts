/**
 * Resolves the target of `gantry port-forward` to a task. The user may name a task, a job or a Service. For a
 * job or a Service, one of its running tasks is chosen. For a Service, the Service's ports are also mapped to
 * the task's ports.
 */
import { Service, Task } from '../../api/kinds/resources.ts';
import { targetPortNumber } from '../../api/kinds/tasks/target-port.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { taskNamed } from '../../operations/objects/task-name.ts';
import type { Session } from '../session.ts';

export interface ForwardTarget {
  task: string;
  /**
   * Maps a port given by the user to the task's port. Throws ApiError BadRequest if the Service has no such
   * port.
   */
  portOf: (port: number) => number;
}

/**
 * Resolves a task name, task/NAME, job/NAME or svc/NAME to a running task. Throws UsageError, or ApiError
 * NotFound or Conflict.
 */
export async function forwardTarget(word: string, session: Session): Promise<ForwardTarget> {
  const { client, namespace, discovery } = session;
  const task = await client.get(Task, { namespace, name: await taskNamed(word, session) });
  checkRunning(task);
  const target = { task: task.metadata.name, portOf: (port: number) => port };
  const [type = '', name] = word.split('/');
  if (name === undefined || (await discovery.one(type)).kind !== Service.kind) return target;
  const service = await client.get(Service, { namespace, name });
  return { ...target, portOf: (port) => servicePort(service, task, port) };
}

/**
 * Throws if the task is not running. Without this check, the local ports would open but every connection
 * would fail.
 */
function checkRunning({ metadata, status }: Task): void {
  if (status.phase !== 'Running')
    throw new ApiError('Conflict', `task ${metadata.name} is not running: it is ${status.phase}`);
}

function servicePort({ metadata, spec }: Service, task: Task, port: number): number {
  const found = (spec.ports ?? []).find((each) => each.port === port && each.protocol === 'TCP');
  const number =
    found && targetPortNumber(task.spec, { targetPort: found.targetPort ?? port, protocol: 'TCP' });
  if (number !== undefined) return number;
  throw new ApiError(
    'BadRequest',
    `service ${metadata.name} has no TCP port ${port} that maps to a port of its tasks`,
  );
}
