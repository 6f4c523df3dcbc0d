/** Describes workflows, workflow templates and cron workflows: the status first, and one row for each step. */
import { scheduledAtAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import type { CronWorkflow, Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import type { WorkflowDefinition } from '../../api/kinds/workflows/definition.ts';
import { stepMessages } from '../../api/kinds/workflows/step-messages.ts';
import { notableSteps, phaseCounts, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { definitionOf, stepsOf } from '../../api/kinds/workflows/workflow-state.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { someNames } from '../../lib/name-list.ts';
import { stopMessage } from '../../operations/why/workflow-why.ts';
import { durationText, oneLine } from '../workflows/step-text.ts';
import { notificationEntries } from './notifications.ts';
import { type Entry, line, pairs, timestampWithAge } from './outline.ts';

const maxRows = 50;

export function describeWorkflow(workflow: Workflow, nowMs: number): Entry[] {
  const { metadata, spec, status } = workflow;
  const steps = stepSummaries(workflow);
  const messageOf = stepMessages(workflow, steps);
  const rows = notableSteps(steps, maxRows).map((step) => [
    step.name,
    step.phase,
    durationText(step, nowMs),
    someNames(step.after, 3),
    oneLine(messageOf(step)),
  ]);
  const { parameters = [] } = definitionOf(workflow);
  const defaults = Object.fromEntries(parameters.map(({ name, default: value }) => [name, value]));
  const stopped = stopMessage(workflow);
  return [
    ...nameEntries(workflow),
    ...line('Status', `${status.phase ?? 'Pending'} (${phaseCounts(steps)})${stopped ? `: ${stopped}` : ''}`),
    ...line('Started', timestampWithAge(status.startTime, nowMs)),
    ...line('Finished', timestampWithAge(status.completionTime, nowMs)),
    ...line('Retries', status.retries || undefined),
    ...line('Template', spec.template),
    ...line('Scheduled For', metadata.annotations?.[scheduledAtAnnotation]),
    ...valueEntries('Arguments', { ...defaults, ...spec.arguments }),
    ...valueEntries('Outputs', status.outputs),
    ...pairs('Labels', metadata.labels),
    stepTable(['NAME', 'STATUS', 'DURATION', 'AFTER', 'MESSAGE'], rows, steps.length),
  ];
}

export function describeWorkflowTemplate(template: WorkflowTemplate): Entry[] {
  return [
    ...nameEntries(template),
    ...pairs('Labels', template.metadata.labels),
    ...definitionEntries(template.spec),
  ];
}

export function describeCronWorkflow(cron: CronWorkflow, nowMs: number): Entry[] {
  const { metadata, spec, status } = cron;
  const { active = [], lastFailure: failure } = status;
  return [
    ...nameEntries(cron),
    ...line('Schedule', `${spec.schedule} (${spec.timeZone ?? 'UTC'})`),
    ...line('Next Run', spec.suspend ? 'suspended' : status.nextScheduleTime),
    ...line('Last Run', timestampWithAge(status.lastScheduleTime, nowMs)),
    ...line('Last Success', timestampWithAge(status.lastSuccessfulTime, nowMs)),
    ...line('Last Failure', failure && `${failure.workflow} at ${failure.time}: ${oneLine(failure.message)}`),
    ...line('Active', someNames(active.map(({ name }) => name)) || '<none>'),
    ...line('Concurrency Policy', spec.concurrencyPolicy),
    ...line(
      'History Limits',
      `${spec.successfulJobsHistoryLimit} successful, ${spec.failedJobsHistoryLimit} failed`,
    ),
    ...line('Template', spec.workflowSpec.template),
    ...valueEntries('Arguments', spec.workflowSpec.arguments),
    ...(spec.scheduleArguments ? pairs('Schedule Arguments', spec.scheduleArguments) : []),
    ...pairs('Labels', metadata.labels),
    ...(spec.workflowSpec.template === undefined
      ? definitionEntries(definitionOf({ spec: spec.workflowSpec }))
      : []),
    ...notificationEntries(status.notifications, nowMs),
  ];
}

function nameEntries({ metadata }: KubeObject): Entry[] {
  return [...line('Name', metadata.name), ...line('Namespace', metadata.namespace)];
}

function valueEntries(key: string, values: Readonly<Record<string, unknown>> = {}): Entry[] {
  const lines = Object.entries(values).map(
    ([name, value]) => `${name}=${oneLine(JSON.stringify(value) ?? '')}`,
  );
  return lines.length === 0 ? [] : [{ key, value: lines }];
}

function definitionEntries(definition: WorkflowDefinition): Entry[] {
  const parameters = (definition.parameters ?? []).map(({ name, type, default: value, description = '' }) => [
    name,
    type,
    value === undefined ? '<required>' : oneLine(JSON.stringify(value)),
    oneLine(description),
  ]);
  const steps = stepsOf(definition);
  const exitHandlers = new Set(definition.onExit);
  const rows = steps
    .slice(0, maxRows)
    .map((step) => [
      `${step.name}${exitHandlers.has(step) ? ' (on exit)' : ''}`,
      someNames(step.after ?? [], 3),
      oneLine(step.if ?? ''),
    ]);
  return [
    ...(parameters.length === 0
      ? []
      : [{ key: 'Parameters', rows: [['NAME', 'TYPE', 'DEFAULT', 'DESCRIPTION'], ...parameters] }]),
    stepTable(['NAME', 'AFTER', 'IF'], rows, steps.length),
  ];
}

function stepTable(head: string[], rows: string[][], total: number): Entry {
  return { key: rows.length < total ? `Steps (${rows.length} of ${total})` : 'Steps', rows: [head, ...rows] };
}
