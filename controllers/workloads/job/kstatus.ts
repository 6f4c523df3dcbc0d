/**
 * Derives the kstatus conditions that generic tools such as `helm --wait` use to check objects of unknown
 * kinds. `Ready` is always present; `Reconciling` and `Stalled` are present only while true.
 *
 * Invariant: these conditions only restate the job's other conditions and add no information.
 */
import { dependenciesCondition, dependencyWait } from '../../../api/kinds/jobs/job-state.ts';
import {
  type Condition,
  conditionOf,
  isConditionTrue,
  type NewCondition,
} from '../../../api/meta/conditions.ts';

export const kstatusTypes: readonly string[] = ['Ready', 'Reconciling', 'Stalled'];

interface Kstatus {
  state: 'ready' | 'underway' | 'stalled';
  reason: string;
  message: string;
}

/**
 * Returns the conditions that tools based on the kstatus library read: Ready, Reconciling and Stalled. They
 * are derived from the job's phase and its other conditions. A batch job is Ready as soon as it is running. A
 * client that needs the job to finish must wait for `Complete` instead.
 */
export function kstatusConditions(phase: string, conditions: readonly Condition[]): NewCondition[] {
  const { state, reason, message } = kstatusOf(phase, conditions);
  const ready: NewCondition = {
    type: 'Ready',
    status: state === 'ready' ? 'True' : 'False',
    reason,
    message,
  };
  if (state === 'ready') return [ready];
  return [ready, { type: state === 'stalled' ? 'Stalled' : 'Reconciling', status: 'True', reason, message }];
}

function kstatusOf(phase: string, conditions: readonly Condition[]): Kstatus {
  const fromCondition = (type: string): Pick<Kstatus, 'reason' | 'message'> => {
    const { reason = type, message = '' } = conditionOf(conditions, type) ?? {};
    return { reason, message };
  };
  if (phase === 'Failed') return { state: 'stalled', ...fromCondition('Failed') };
  if (phase === 'Complete') return { state: 'ready', ...fromCondition('Complete') };
  // Report a suspended job as ready, because its desired state is to have no tasks.
  if (phase === 'Suspended') return { state: 'ready', ...fromCondition('Suspended') };
  const wait = dependencyWait({ status: { conditions: [...conditions] } });
  // A missing job is not final, because Helm and kubectl may create it a moment later.
  const isFinal = ['DependencyFailed', 'DependencyCycle', 'DependencyInvalid'].includes(wait?.reason ?? '');
  if (wait) return { state: isFinal ? 'stalled' : 'underway', ...fromCondition(dependenciesCondition) };
  if (phase === 'Queued') return { state: 'underway', ...fromCondition('Admitted') };
  const progressing = conditionOf(conditions, 'Progressing');
  if (!progressing)
    return phase === 'Running'
      ? { state: 'ready', reason: 'TasksRunning', message: 'At least one task is running or has succeeded.' }
      : { state: 'underway', reason: 'TasksPending', message: 'No task is running yet.' };
  if (isConditionTrue(conditions, 'Reverted')) return { state: 'stalled', ...fromCondition('Reverted') };
  if (progressing.status === 'False') return { state: 'stalled', ...fromCondition('Progressing') };
  const isUnderway = progressing.reason === 'TasksUpdating';
  return { state: isUnderway ? 'underway' : 'ready', ...fromCondition('Progressing') };
}
