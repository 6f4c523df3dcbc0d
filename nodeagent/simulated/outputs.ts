/**
 * Makes up the outputs of a task on a simulated node, which runs no program. The annotation
 * `output.simulated.gantry.dev/NAME` holds the content of an output's file, and may refer to the first container's
 * variables as `$(NAME)`. Without it, the output has the empty value of its type. Pure functions.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { checkOutputs, type TaskOutputs } from '../../api/kinds/tasks/output-values.ts';
import { withVariables } from '../hooks/variable-references.ts';

const emptyValues = { string: '', integer: '0', number: '0', boolean: 'false', list: '[]', object: '{}' };

export function simulatedOutputs(task: Task): TaskOutputs | undefined {
  const { metadata, spec } = task;
  if (!spec.outputs) return undefined;
  const variables = variablesOf(task);
  const files = spec.outputs.map(({ name, type }) => {
    const written = metadata.annotations?.[`output.simulated.gantry.dev/${name}`];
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
