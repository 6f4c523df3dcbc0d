/** Explains the objects that start workflows: WorkflowTemplates, CronWorkflows and Backfills. */

import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import {
  Backfill,
  type CronWorkflow,
  Event,
  type Workflow,
  type WorkflowTemplate,
} from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import { backfillCounts } from '../../controllers/workflows/backfill/decide.ts';
import { decideCronWorkflow } from '../../controllers/workflows/cron-workflow/decide.ts';
import type { Clock } from '../../lib/clock.ts';
import { humanDuration } from '../../lib/duration.ts';
import { someNames } from '../../lib/name-list.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { listRuns } from '../workflows/runs.ts';
import { parameterFlag } from '../workflows/submit.ts';

export interface WorkflowSourceExplanation {
  type: 'WorkflowSource';
  kind: string;
  /** The object's `namespace/name`. */
  name: string;
  /** The rest of a sentence that starts with the object's name. */
  state: string;
  details: string[];
  /** The most recent workflows that still exist, newest first. */
  runs: { name: string; phase: string; startTime: string | undefined; completionTime: string | undefined }[];
}

type Scope = NamespaceScope & { clock: Clock };

const maxListedRuns = 10;

export async function explainTemplate(
  template: WorkflowTemplate,
  scope: Scope,
): Promise<WorkflowSourceExplanation> {
  const { name } = template.metadata;
  const runs = await listRuns(scope, { template: name });
  const required = (template.spec.parameters ?? []).filter((parameter) => parameter.default === undefined);
  const flags = required.map((parameter) => ` ${parameterFlag(parameter)}`).join('');
  const running = runs.filter((run) => !isFinished(run)).length;
  const state =
    runs.length === 0 ? 'has no runs' : `has ${running} running and ${runs.length - running} finished runs`;
  return explanation(template, {
    state,
    details: [`start one with: gantry trigger workflowtemplate/${name}${scope.namespaceFlag ?? ''}${flags}`],
    runs,
  });
}

export async function explainCronWorkflow(
  cron: CronWorkflow,
  scope: Scope,
): Promise<WorkflowSourceExplanation> {
  const { client, clock, namespace } = scope;
  const { metadata, spec, status } = cron;
  const [runs, { items }] = await Promise.all([
    listRuns(scope, { cronWorkflow: metadata.name }),
    client.list(Backfill, { namespace }),
  ]);
  const backfills = items.filter((each) => each.spec.cronWorkflowName === metadata.name && !isFinished(each));
  const nowMs = clock.now();
  const { nextMs, skipped, startMs } = decideCronWorkflow(cron, { runs, backfills, nowMs }).decision;
  const { lastFailure, lastSuccessfulTime = '' } = status;
  const state =
    nextMs === undefined
      ? 'is suspended'
      : `runs next in ${humanDuration(nextMs - nowMs)} (schedule "${spec.schedule}", ${spec.timeZone ?? 'UTC'})`;
  const details = [
    skipped?.message,
    startMs !== undefined && `a run is due but has not started${await creationError(cron, scope)}`,
    lastFailure &&
      lastFailure.time > lastSuccessfulTime &&
      `workflow ${lastFailure.workflow} failed: ${lastFailure.message}`,
    ...backfills.map((backfill) => `backfill ${backfill.metadata.name}: ${backfillProgress(backfill)}`),
  ];
  return explanation(cron, { state, details, runs });
}

export function explainBackfill(
  backfill: Backfill,
  { namespaceFlag = '' }: Scope,
): WorkflowSourceExplanation {
  const { spec, status } = backfill;
  const { active = [], failedTimes = [], conditions = [] } = status;
  const details = [
    ...conditions
      .filter(({ type }) => type === 'Blocked')
      .map(({ message }) => `cannot start workflows: ${message}`),
    active.length > 0 && `waits for ${someNames(active.map(({ name }) => `workflow/${name}`))}`,
    failedTimes.length > 0 && `did not complete: ${someNames(failedTimes, 10)}`,
    failedTimes.length > 0 &&
      `run a time again with: gantry backfill cronworkflow/${spec.cronWorkflowName}${namespaceFlag} --rerun --from ${failedTimes[0]} --to ${failedTimes[0]}`,
  ];
  const state = `is ${status.phase ?? 'Pending'}: ${backfillProgress(backfill)}`;
  return explanation(backfill, { state, details, runs: [] });
}

function backfillProgress(backfill: Backfill): string {
  const { active = [], lastScheduleTime } = backfill.status;
  const counts = backfillCounts(backfill.status);
  if (isFinished(backfill) || lastScheduleTime === undefined) return counts;
  return `${active.length} running, ${counts}; at ${lastScheduleTime}, ends at ${backfill.spec.to}`;
}

/** Returns `: MESSAGE` of the latest FailedCreate event, or nothing. */
async function creationError({ metadata }: CronWorkflow, { client, namespace }: Scope): Promise<string> {
  try {
    const { items } = await client.list(Event, {
      namespace,
      fieldSelector: `involvedObject.uid=${metadata.uid}`,
    });
    const last = items
      .filter(({ reason }) => reason === 'FailedCreate')
      .sort((left, right) => (left.lastTimestamp ?? '').localeCompare(right.lastTimestamp ?? ''))
      .at(-1);
    return last ? `: ${last.message}` : '';
  } catch (error) {
    if (hasReason(error, 'Forbidden')) return '';
    throw error;
  }
}

function explanation(
  object: KubeObject,
  {
    state,
    details,
    runs,
  }: { state: string; details: (string | false | undefined)[]; runs: readonly Workflow[] },
): WorkflowSourceExplanation {
  return {
    type: 'WorkflowSource',
    kind: object.kind,
    name: keyOf(object),
    state,
    details: details.filter((detail) => typeof detail === 'string'),
    runs: runs.slice(0, maxListedRuns).map(({ metadata, status }) => ({
      name: metadata.name,
      phase: status.phase ?? 'Pending',
      startTime: status.startTime,
      completionTime: status.completionTime,
    })),
  };
}
