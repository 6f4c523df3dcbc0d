/** What a progress reader returns for one object, and the parts that several readers share. */
import { type Condition, conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { withoutProgramText } from '../why/redaction.ts';

export interface Progress {
  text: string;
  /** `stuck` means that the rollout or run will not progress without user action. */
  state: 'underway' | 'done' | 'stuck';
  /** A label selector for the tasks that can explain a lack of progress. Unset if there are none in this cluster. */
  taskSelector?: string | undefined;
}

/** Returns the progress of a run that has a true Failed or Complete condition, and otherwise undefined. */
export function finishedProgress(conditions: Condition[] | undefined, text: string): Progress | undefined {
  const failed = conditionOf(conditions, 'Failed');
  if (failed?.status === 'True')
    return { state: 'stuck', text: `failed: ${withoutProgramText(failed.message ?? '')}` };
  return isConditionTrue(conditions, 'Complete') ? { state: 'done', text } : undefined;
}

/** The progress of an object whose status still describes an earlier spec. */
export function unobservedProgress(controller: string): Progress {
  return { state: 'underway', text: `waiting for the ${controller} controller to observe the latest spec` };
}
