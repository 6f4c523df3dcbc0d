/** The JSON form of a diagnosis's details. */
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Details } from './details.ts';

/** Returns the fields of the main details. `redact` is applied to text that can quote a task's output. */
export function detailsJson(
  details: readonly Details[],
  redact: (text: string) => string,
): object | undefined {
  const main = details.at(-1);
  if (!main) return undefined;
  const replicaFailure = details.find((each) => each.type === 'ReplicaFailure')?.replicaFailure;
  // The `assumptions` of a simulated change hold functions. The change is also described as text.
  const withoutAssumptions = (key: string, value: unknown): unknown =>
    key === 'assumptions' ? undefined : value;
  return JSON.parse(JSON.stringify({ ...fieldsOf(main, redact), replicaFailure }, withoutAssumptions));
}

function fieldsOf(explanation: Details, redact: (text: string) => string): object {
  switch (explanation.type) {
    case 'TaskStatus':
      return { task: keyOf(explanation.task), message: redact(explanation.message) };
    case 'BoundTask': {
      const { task, leaving, nodes } = explanation;
      return { task: keyOf(task), node: task.spec.nodeName, leaving, nodes };
    }
    case 'PendingTask': {
      const { task, message, reservation, pools, gpus, answer, outlook, together } = explanation;
      return {
        task: keyOf(task),
        message,
        reservation,
        pools,
        gpus,
        ...answer,
        outlook,
        together,
      };
    }
    case 'QueuedJob': {
      const { job, message, position, notes, ideas = [] } = explanation;
      return { job, message, position, notes, ideas };
    }
    default:
      return { ...explanation, type: undefined };
  }
}
