/**
 * Task is one instance of a job: a group of containers that run together on one node.
 *
 *   Pending ──▶ Running ──▶ Succeeded | Failed      (terminal; the task's resources are released)
 *      └───────────┴──▶ Unknown ──▶ any other phase (Unknown: the node is unreachable)
 */

import { isDeepStrictEqual } from 'node:util';
import { JsonMemo } from '../../../lib/memo.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import { sumBy } from '../../../lib/sum.ts';
import type { Cause } from '../../meta/api-error.ts';
import { causeIf } from '../../meta/api-error.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import { isProblem, whyCell } from '../../meta/health.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names, podAnnotation } from '../names.ts';
import { accountingColumns } from './accounting-columns.ts';
import { queueLabel } from './attribution.ts';
import { rateWarnings } from './bandwidth.ts';
import { containerSettingWarnings } from './container-settings.ts';
import { gatedPlacementCauses, withoutGatedPlacement } from './gated-placement.ts';
import { exitCodeOf, taskElapsedMs } from './task-accounting.ts';
import { taskAddress } from './task-address.ts';
import {
  commonSpec,
  immutableSpec,
  preserveLeavingCondition,
  preserveReadinessGates,
} from './task-changes.ts';
import { validateEphemeral } from './task-ephemeral.ts';
import { taskHealth } from './task-health.ts';
import { isTerminal, type TaskPhase, taskPhases, taskTransitions } from './task-phase.ts';
import { qosClass } from './task-qos.ts';
import { preserveResizeConditions } from './task-resize.ts';
import { defaultTaskResources } from './task-resources.ts';
import { type Task, type TaskSpec, taskShape } from './task-schema.ts';
import { addedGateCauses, defaultTemplateSpec, validateTemplateSpec } from './task-spec.ts';
import { specWarnings } from './task-warnings.ts';
import { terminationCauseAnnotation } from './termination-cause.ts';

export type { ContainerState, ContainerStatus, Pending, Task, TaskSpec, TaskStatus } from './task-schema.ts';
export { isTerminal, type TaskPhase, taskPhases, taskTransitions };

export const taskKind = defineKind<Task>({
  ...names.Task,
  schema: taskShape,
  selectableFields: {
    'spec.nodeName': ({ spec }) => spec.nodeName,
    'spec.job': ({ spec }) => spec.job,
    'spec.schedulerName': ({ spec }) => spec.schedulerName,
    'status.phase': ({ status }) => status.phase,
  },
  columns: [
    nameColumn,
    textColumn('Ready', 'The number of ready containers out of the total.', readyCell),
    textColumn(
      'Status',
      'The phase of the task, or a more specific reason such as CrashLoopBackOff.',
      statusCell,
    ),
    integerColumn('Restarts', 'The total number of container restarts.', ({ status }) =>
      sumBy(status.containerStatuses ?? [], ({ restartCount }) => restartCount),
    ),
    textColumn('Node', 'The node that the task is bound to.', ({ spec }) => spec.nodeName ?? '<none>'),
    ageColumn,
    wideOnly(textColumn('Job', 'The job that the task belongs to.', ({ spec }) => spec.job ?? '<none>')),
    wideOnly(
      textColumn(
        'IP',
        "The IP address at which the task's ports are reachable.",
        (task) => taskAddress(task) ?? '<none>',
      ),
    ),
    ...accountingColumns<Task>({
      queue: ({ metadata }) => metadata.labels?.[queueLabel],
      elapsedMs: taskElapsedMs,
      exitCode: exitCodeOf,
      peakMemoryBytes: ({ status }) => status.usageTotals?.peakMemoryBytes,
    }),
    wideOnly(
      textColumn('Why', 'What is wrong with the task, or what it waits for.', (task, nowMs) =>
        whyCell(taskHealth(task, new NextDeadline(nowMs))),
      ),
    ),
  ],
  strategy: {
    recordCause({ metadata, spec }, given, find) {
      // An eviction from a cordoned node counts as a drain, whichever tool requested it.
      const isDrain = given === 'Evicted' && find(names.Node, spec.nodeName ?? '')?.spec?.['unschedulable'];
      const cause = isDrain ? 'Drained' : given;
      metadata.annotations = { ...metadata.annotations, [terminationCauseAnnotation]: cause };
    },
    admittedAnnotation: podAnnotation,
    applyDefaults: (task, old) => {
      const { spec } = task;
      defaultTemplateSpec(spec);
      spec.restartPolicy ??= 'Always';
      if (task.metadata.uid === undefined) {
        defaultTaskResources(spec);
        task.status.qosClass = qosClass(spec);
      }
      preservePodAnnotation(task, old);
    },
    validate: validateTask,
    warnings: ({ metadata, spec }) => [
      ...specWarnings(spec, 'spec'),
      ...rateWarnings(metadata.annotations, 'metadata', spec),
      ...containerSettingWarnings(metadata.annotations, 'metadata', spec),
    ],
    validateStatus: (task, old) => {
      preserveResizeConditions(task, old);
      preserveReadinessGates(task, old);
      preserveLeavingCondition(task, old);
      return phaseTransitionCauses(task.status.phase, old.status.phase);
    },
    gracePeriodSeconds: ({ spec, status }) =>
      // A task that only holds capacity for a Reservation runs no processes, so it needs no grace period.
      spec.nodeName === undefined || spec.reservation !== undefined || isTerminal(status.phase)
        ? 0
        : Math.max(1, spec.terminationGracePeriodSeconds),
  },
});

/**
 * Preserves the annotation that stores the Pod fields that a Task does not have. Only a write through the Pod
 * API may change this annotation. It is stripped from a new task, and admission restores it if it is valid.
 */
function preservePodAnnotation({ metadata }: Task, old: Task | undefined): void {
  const own = old?.metadata.annotations?.[podAnnotation];
  if (own !== undefined) metadata.annotations = { ...metadata.annotations, [podAnnotation]: own };
  else if (old || metadata.uid === undefined) delete metadata.annotations?.[podAnnotation];
}

/** Returns the STATUS column of a task: the reason of its problem, or else the step that it has reached. */
export function statusCell(task: Task, nowMs: number): string {
  const { metadata, spec, status } = task;
  if (metadata.deletionTimestamp) return status.phase === 'Unknown' ? 'Unknown' : 'Terminating';
  const initial = initialCell(status);
  const health = taskHealth(task, new NextDeadline(nowMs));
  if (isProblem(health)) return initial ? `Init:${health.reason}` : health.reason;
  if (initial) return initial;
  if (status.phase === 'Succeeded') return 'Succeeded';
  const [waiting] = (status.containerStatuses ?? []).flatMap(({ state }) => state.waiting?.reason ?? []);
  if (waiting) return waiting;
  if (spec.reservation !== undefined && spec.nodeName !== undefined) return 'Reserved';
  if (status.phase === 'Pending') return spec.nodeName === undefined ? pendingCell(spec) : 'Starting';
  return status.reason ?? status.phase;
}

function pendingCell({ schedulingGates = [] }: TaskSpec): string {
  return schedulingGates.length > 0 ? 'SchedulingGated' : 'Pending';
}

/**
 * Returns the kubectl-style status of a task whose init containers have not finished, such as `Init:0/2` or
 * `Init:Error`.
 */
function initialCell(status: Task['status']): string | undefined {
  const { phase, conditions, initContainerStatuses: all = [] } = status;
  if (phase === 'Running' || phase === 'Succeeded' || isConditionTrue(conditions, 'Initialized'))
    return undefined;
  const open = all.find(({ ready, started }) => !ready && !started) ?? all.find(({ ready }) => !ready);
  if (!open) return undefined;
  const { waiting, terminated } = open.state;
  const reason = terminated?.reason ?? waiting?.reason;
  if (reason !== undefined && !['TaskInitializing', 'ContainerCreating'].includes(reason))
    return `Init:${reason}`;
  return `Init:${all.filter(({ ready }) => ready).length}/${all.length}`;
}

function readyCell({ spec, status }: Task): string {
  const ready = (status.containerStatuses ?? []).filter((container) => container.ready).length;
  return `${ready}/${spec.containers.length}`;
}

const templateCauses = new JsonMemo<readonly Cause[]>(500);

function validateTask(task: Task, old?: Task): Cause[] {
  const { spec } = task;
  const causes = [
    ...templateCauses.get(commonSpec(spec), () => validateTemplateSpec(spec, 'spec')),
    ...validateEphemeral(spec),
  ];
  if (old && !isDeepStrictEqual(fixedSpec(spec, old.spec), fixedSpec(old.spec, old.spec))) {
    causes.push({
      field: 'spec',
      message:
        'task updates may only change images, tolerations and activeDeadlineSeconds, or remove scheduling gates; change the template of the job instead',
      reason: 'FieldValueForbidden',
    });
  }
  return old
    ? [...causes, ...addedGateCauses(spec, old.spec), ...gatedPlacementCauses(spec, old.spec)]
    : causes;
}

function fixedSpec(spec: TaskSpec, old: TaskSpec): unknown {
  return immutableSpec(withoutGatedPlacement(spec, old));
}

function phaseTransitionCauses(next: TaskPhase, previous: TaskPhase): Cause[] {
  const isAllowed = next === previous || taskTransitions[previous].includes(next);
  const message = `the phase cannot change from ${previous} to ${next}`;
  return causeIf('status.phase', !isAllowed && message, 'FieldValueForbidden');
}
