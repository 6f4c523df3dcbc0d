/** Explains a Workflow: what each step does or waits for, the critical path, and when it is expected to end. */
import { Job, type Workflow } from '../../api/kinds/resources.ts';
import { stepMessages } from '../../api/kinds/workflows/step-messages.ts';
import {
  awaitsApproval,
  elapsedMs,
  notableSteps,
  type StepSummary,
  stepSummaries,
} from '../../api/kinds/workflows/step-summaries.ts';
import { definitionOf, isOver, isWorkflowFinished } from '../../api/kinds/workflows/workflow-state.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf, timestamp } from '../../api/meta/object-meta.ts';
import type { Clock } from '../../lib/clock.ts';
import { someNames } from '../../lib/name-list.ts';
import { counted } from '../../lib/plural.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { type Forecast, forecast, usualDurations } from '../workflows/forecast.ts';
import { listRuns, sourceOf } from '../workflows/runs.ts';

export interface WorkflowExplanation {
  type: 'Workflow';
  /** The workflow's `namespace/name`. */
  workflow: string;
  phase: string;
  /** Why the workflow was stopped, if it was. */
  message: string | undefined;
  steps: StepExplanation[];
  /** The chain of steps that determines when the workflow ends. */
  criticalPath: string[];
  /** Unset once the workflow has finished. */
  expectedFinish: ExpectedFinish | undefined;
  /** The command that resumes the workflow, if it failed. */
  retryCommand: string | undefined;
}

export interface StepExplanation {
  name: string;
  phase: string;
  message: string;
  /** The name of the step's job, if the step has started. */
  job?: string;
  /** How long the step ran, or has been running. */
  seconds?: number;
  /** The command that shows more about the step, or lets it continue. */
  command?: string;
}

interface ExpectedFinish {
  /** Unset if there is no basis for an estimate. */
  time?: string;
  /** What the estimate is based on, or why there is none. */
  basis: string;
}

type Scope = NamespaceScope & { clock: Clock };

/** The number of steps whose jobs are read, and that `gantry why` lists. */
export const maxDetailedSteps = 30;
const maxEarlierRuns = 10;

export async function explainWorkflow(workflow: Workflow, scope: Scope): Promise<WorkflowExplanation> {
  const { namespaceFlag = '' } = scope;
  const nowMs = scope.clock.now();
  const steps = stepSummaries(workflow);
  const isFinished = isWorkflowFinished(workflow);
  const [earlier, jobs] = await Promise.all([
    isFinished ? [] : earlierRuns(workflow, scope),
    jobsOf(notableSteps(steps, maxDetailedSteps), scope),
  ]);
  const { parallelism } = definitionOf(workflow);
  const outlook = forecast(steps, { durations: usualDurations(earlier), parallelism, nowMs });
  const messageOf = stepMessages(workflow, steps);
  return {
    type: 'Workflow',
    workflow: keyOf(workflow),
    phase: workflow.status.phase ?? 'Pending',
    message: stopMessage(workflow),
    steps: steps.map((step) => {
      const { name, phase, type, child } = step;
      const job = jobs.get(name);
      const ms = elapsedMs(step, nowMs);
      const command = commandFor(workflow, step, job);
      return {
        name,
        phase,
        message: [messageOf(step), job && phase === 'Running' ? jobProgress(job) : '']
          .filter(Boolean)
          .join('; '),
        ...(child === undefined || type === 'Workflow' ? {} : { job: child }),
        ...(ms === undefined ? {} : { seconds: Math.floor(ms / 1000) }),
        ...(command === undefined ? {} : { command: `${command}${namespaceFlag}` }),
      };
    }),
    criticalPath: outlook.criticalPath,
    expectedFinish: isFinished
      ? undefined
      : expectedFinish(workflow, { steps, outlook, runs: earlier.length }),
    retryCommand:
      workflow.status.phase === 'Failed'
        ? `gantry retry workflow/${workflow.metadata.name}${namespaceFlag}`
        : undefined,
  };
}

export function stopMessage({ status: { stop } }: Workflow): string | undefined {
  if (!stop) return undefined;
  return stop.reason === 'DeadlineExceeded' ? 'it exceeded activeDeadlineSeconds' : `${stop.user} stopped it`;
}

/** Ignores an object that is missing or that the user may not read, because it only adds detail. */
const undefinedIfUnreadable = undefinedIf('NotFound', 'Forbidden');

async function earlierRuns(workflow: Workflow, scope: Scope): Promise<Workflow[]> {
  const source = sourceOf(workflow);
  const runs = (source && (await listRuns(scope, source).catch(undefinedIfUnreadable))) ?? [];
  const completeFirst = ({ status }: Workflow): number => (status.phase === 'Complete' ? 0 : 1);
  return runs
    .filter(({ metadata, status }) => metadata.uid !== workflow.metadata.uid && status.steps?.some(isOver))
    .sort((left, right) => completeFirst(left) - completeFirst(right))
    .slice(0, maxEarlierRuns);
}

/** Returns the jobs of the running and failed steps, by step name. */
async function jobsOf(
  steps: readonly StepSummary[],
  { client, namespace }: Scope,
): Promise<Map<string, Job>> {
  const jobs = new Map<string, Job>();
  await Promise.all(
    steps.map(async ({ name, phase, type, child }) => {
      if (child === undefined || type === 'Workflow' || phase === 'Complete') return;
      const job = await client.get(Job, { namespace, name: child }).catch(undefinedIfUnreadable);
      if (job) jobs.set(name, job);
    }),
  );
  return jobs;
}

function jobProgress(job: Job): string {
  const { completions = 1 } = job.spec;
  const { succeeded = 0, pending = 0, failed = 0, conditions } = job.status;
  const admitted = conditionOf(conditions, 'Admitted');
  return [
    completions > 1 && `${succeeded} of ${completions} done`,
    failed > 0 && counted(failed, 'failed attempt'),
    pending > 0 && `${pending} ${pending === 1 ? 'task is' : 'tasks are'} pending`,
    admitted?.status === 'False' && admitted.message,
    replicaFailureOf(job),
  ]
    .filter(Boolean)
    .join(', ');
}

function commandFor({ metadata }: Workflow, step: StepSummary, job: Job | undefined): string | undefined {
  const { name, phase, type, child } = step;
  if (awaitsApproval(step)) return `gantry approve workflow/${metadata.name} --step ${name}`;
  if (type === 'Workflow' && child !== undefined && phase !== 'Complete')
    return `gantry why workflow/${child}`;
  if (!job) return undefined;
  return `gantry ${phase === 'Failed' ? 'logs' : 'why'} job/${child}`;
}

function expectedFinish(
  workflow: Workflow,
  { steps, outlook, runs }: { steps: readonly StepSummary[]; outlook: Forecast; runs: number },
): ExpectedFinish {
  const { endMs, unmeasured, overdue } = outlook;
  if (workflow.spec.suspend) return { basis: 'the workflow is suspended' };
  if (!sourceOf(workflow)) return { basis: 'the workflow has no template, so there are no earlier runs' };
  if (runs === 0) return { basis: 'there is no earlier run to compare with' };
  if (unmeasured.length > 0) return { basis: `no earlier run completed ${someNames(unmeasured)}` };
  const approvals = steps.filter((step) => step.type === 'Approval' && !isOver(step)).map(({ name }) => name);
  const basis = [
    `based on ${counted(runs, 'earlier run')}`,
    approvals.length > 0 && `plus the wait for approval of ${someNames(approvals)}`,
    overdue.length > 0 && `or later, because ${someNames(overdue)} already ran longer than usual`,
  ];
  return { time: timestamp(endMs), basis: basis.filter(Boolean).join('; ') };
}
