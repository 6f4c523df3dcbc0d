/**
 * Builds a container's environment: the standard MESOS_* variables, overridden by those in its CommandInfo.
 */

import { escapeVariables } from '../../api/kinds/tasks/escape-variables.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { EnvironmentVariable, TaskInfo } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { type Launch, LaunchError } from './launch.ts';
import type { SandboxPlace } from './sandbox.ts';

type Variable = NonNullable<Container['env']>[number];

interface Place {
  /** The Mesos executor ID. */
  executor: string;
  /**
   * The task's subdirectory in the Mesos sandbox (its working directory). Set only for a task in a Mesos task
   * group.
   */
  sandbox: SandboxPlace;
}

/**
 * Annotation on Task, set by the Mesos master. The Mesos task ID.
 *
 * Environment variables such as MESOS_TASK_ID read it through the downward API, which keeps the ID out of the spec.
 * Similar tasks then have identical specs, which reduces the API server's work. A Mesos task group is an exception.
 * Its members are containers of one Task object and have different IDs, so each container has its ID as a literal
 * value.
 */
export const taskIdAnnotation = 'gantry.dev/mesos-task-id';

export function environmentOf(info: TaskInfo, place: Place, launch: Launch): Variable[] {
  const { variables = [] } = info.command?.environment ?? {};
  const own = variables.map((variable, at) => variableOf(variable, `command.environment.variables[${at}]`));
  const all = new Map(givenVariables(info, place, launch).map((variable) => [variable.name, variable]));
  for (const variable of own) all.set(variable.name, variable);
  return [...all.values()];
}

function givenVariables(
  { task_id, container }: TaskInfo,
  { executor, sandbox }: Place,
  { framework, role }: Launch,
): Variable[] {
  const text = (name: string, value: string): Variable => ({ name, value: escapeVariables(value) });
  const field = (name: string, fieldPath: string): Variable => {
    return { name, value: '', valueFrom: { fieldRef: { fieldPath } } };
  };
  const id = (name: string, value: string): Variable =>
    sandbox === undefined ? field(name, `metadata.annotations['${taskIdAnnotation}']`) : text(name, value);
  return [
    text('MESOS_SANDBOX', sandboxPath),
    text('MESOS_DIRECTORY', sandboxPath),
    id('MESOS_TASK_ID', task_id.value),
    id('MESOS_EXECUTOR_ID', executor),
    text('MESOS_FRAMEWORK_ID', framework.metadata.uid ?? ''),
    field('MESOS_AGENT_ID', 'spec.nodeName'),
    field('MESOS_SLAVE_ID', 'spec.nodeName'),
    text('MESOS_ALLOCATION_ROLE', role),
    // The value of MESOS_CONTAINER_NAME contains the reference `$(MESOS_TASK_ID)`, which the node agent
    // expands.
    ...(container?.type === 'DOCKER'
      ? [{ name: 'MESOS_CONTAINER_NAME', value: 'mesos-$(MESOS_TASK_ID)' }]
      : []),
  ];
}

export function variableOf({ name, type, value = '', secret }: EnvironmentVariable, path: string): Variable {
  if (type !== 'SECRET' && !secret) return { name, value: escapeVariables(value) };
  if (secret?.value)
    return { name, value: escapeVariables(Buffer.from(secret.value.data, 'base64').toString()) };
  const { name: object, key } = secret?.reference ?? {};
  if (object && key) return { name, value: '', valueFrom: { secretKeyRef: { name: object, key } } };
  throw new LaunchError(
    `${path}.secret: must have either a value or a reference with the name and key of a Secret`,
  );
}
