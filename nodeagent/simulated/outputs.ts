/**
 * Makes up the outputs of a task on a simulated node, which runs no program. An output that no annotation
 * provides has the empty value of its type. Pure functions.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { checkOutputs, type TaskOutputs } from '../../api/kinds/tasks/output-values.ts';
import { withVariables } from '../hooks/variable-references.ts';

/**
 * Annotation on Task, set by users. On a simulated node, the content of the output whose name ends the key. It may
 * refer to the first container's variables as `$(NAME)`.
 */
const outputPrefix = 'output.simulated.gantry.dev/';
const emptyValues = { string: '', integer: '0', number: '0', boolean: 'false', list: '[]', object: '{}' };

export function simulatedOutputs(task: Task): TaskOutputs | undefined {
  const { metadata, spec } = task;
  if (!spec.outputs) return undefined;
  const variables = variablesOf(task);
  const files = spec.outputs.map(({ name, type }) => {
    const written = metadata.annotations?.[outputPrefix + name];
    return { content: written === undefined ? emptyValues[type] : withVariables(written, variables) };
  });
  return checkOutputs(spec, files);
}

function variablesOf({ metadata, spec }: Task): Map<string, string> {
  const variables = new Map([['GANTRY_TASK_INDEX', String(spec.index ?? 0)]]);
  for (const { name, value, valueFrom } of spec.containers[0]?.env ?? []) {
    const key = /^metadata\.(?:annotations|labels)\['(.+)'\]$/.exec(
      valueFrom?.fieldRef?.fieldPath ?? '',
    )?.[1];
    const field = key === undefined ? undefined : (metadata.annotations?.[key] ?? metadata.labels?.[key]);
    variables.set(name, field ?? withVariables(value, variables));
  }
  return variables;
}
