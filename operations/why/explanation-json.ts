/** The JSON form of an explanation, which `gantry why -o json` prints and the dashboard serves. */
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Explanation } from './explain.ts';

/**
 * Serializes the result of `gantry why` as JSON. Callers that have no other way to report warnings can pass
 * them in `warnings`. If there are any, the JSON includes a `warnings` field.
 */
export function explanationJson(explanation: Explanation, warnings: readonly string[] = []): string {
  // Omit the `assumptions` fields, which hold the hypothetical changes that were simulated. They contain
  // functions, which cannot be serialized. No information is lost, because the explanation also describes
  // each change as text.
  const withoutAssumptions = (key: string, value: unknown): unknown =>
    key === 'assumptions' ? undefined : value;
  const fields = { ...fieldsOf(explanation), ...(warnings.length > 0 ? { warnings } : {}) };
  return `${JSON.stringify(fields, withoutAssumptions, 4)}\n`;
}

function fieldsOf(explanation: Explanation): object {
  const { replicaFailure } = explanation;
  switch (explanation.type) {
    case 'TaskStatus':
      return { task: keyOf(explanation.task), message: explanation.message, replicaFailure };
    case 'BoundTask': {
      const { task, leaving, nodes } = explanation;
      return { task: keyOf(task), replicaFailure, node: task.spec.nodeName, leaving, nodes };
    }
    case 'PendingTask': {
      const { task, message, reservation, pools, gpus, answer, outlook, together } = explanation;
      return {
        task: keyOf(task),
        message,
        replicaFailure,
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
      return { job, message, position, notes, replicaFailure, ideas };
    }
    default:
      return { ...explanation, type: undefined };
  }
}
