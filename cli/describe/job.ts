/** Describes a Job: its desired state, progress, template and tasks. */

import { healthOf } from '../../api/kinds/health/health.ts';
import type { Job } from '../../api/kinds/jobs/job.ts';
import { desiredTaskCount } from '../../api/kinds/jobs/job-state.ts';
import { queuePositionText } from '../../api/kinds/jobs/queue-position.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import { causeText, isProblem, whyCell } from '../../api/meta/health.ts';
import { age } from '../../lib/terminal/age.ts';
import { scaleLines } from '../../operations/jobs/scale-reason.ts';
import { byName } from '../../operations/objects/task-name.ts';
import { conditionEntries } from './conditions.ts';
import { metadataEntries, valueEntries } from './generic.ts';
import { recommendationEntries } from './job-recommendation.ts';
import { notificationEntries } from './notifications.ts';
import { type Entry, line, optionalSection, section, timestampWithAge } from './outline.ts';
import { resourceLines } from './task.ts';

/** The maximum number of tasks listed. The rest are shown as a count. */
const maxTasks = 50;

export function describeJob(job: Job, tasks: readonly Task[], nowMs: number): Entry[] {
  const { spec, status } = job;
  return [
    ...metadataEntries(job, nowMs),
    ...line('Type', spec.type),
    ...line('Phase', status.phase ?? 'Pending'),
    ...line('Suspended', spec.suspend ? 'yes' : undefined),
    ...line('Run policy', spec.runPolicy === 'AtMostOnce' ? spec.runPolicy : undefined),
    ...line('Priority class', spec.priorityClassName),
    ...line('Queue', spec.queue),
    ...line('Waiting', queuePositionText(job, nowMs)),
    ...(spec.type === 'Batch' ? batchEntries(job, nowMs) : serviceEntries(job, nowMs)),
    ...section('Template', templateEntries(job)),
    ...recommendationEntries(job, nowMs),
    ...conditionEntries(status.conditions, nowMs),
    ...notificationEntries(status.notifications, nowMs),
    ...taskEntries(tasks, nowMs),
  ];
}

function serviceEntries(job: Job, nowMs: number): Entry[] {
  const { spec, status } = job;
  const { replicas = 0, readyReplicas = 0, updatedReplicas = 0, unknown = 0 } = status;
  return [
    ...line(
      spec.type === 'PerNode' ? 'Nodes' : 'Replicas',
      `${desiredTaskCount(job)} desired, ${replicas} current, ${readyReplicas} ready, ${updatedReplicas} up to date${unknown > 0 ? `, ${unknown} unknown` : ''}`,
    ),
    ...(spec.scale ? [{ key: 'Scale', value: scaleLines(job, nowMs) }] : []),
    ...line('Update', `${spec.update.maxUnavailable} max unavailable, ${spec.update.maxSurge} max surge`),
  ];
}

function batchEntries({ spec, status }: Job, nowMs: number): Entry[] {
  const { pending = 0, running = 0, succeeded = 0, failed = 0 } = status;
  return [
    ...line('Completions', `${succeeded} of ${spec.completions ?? 1}`),
    ...line('Parallelism', spec.parallelism),
    ...line(
      'Tasks',
      `${pending} pending, ${running} running, ${failed} failed attempts (backoff limit: ${spec.backoffLimit ?? 6})`,
    ),
    ...line(
      'Deadline',
      spec.activeDeadlineSeconds === undefined ? undefined : `${spec.activeDeadlineSeconds}s`,
    ),
    ...line('Started', timestampWithAge(status.startTime, nowMs)),
    ...line('Ended', timestampWithAge(status.completionTime, nowMs)),
  ];
}

function templateEntries({ spec: { template } }: Job): Entry[] {
  const { containers, resources: shared, ...rest } = template.spec;
  const containerEntries = containers.map(
    ({ name, image, command = [], args = [], resources, ports = [] }): Entry => ({
      key: name,
      entries: [
        ...line('Image', image ?? '<host>'),
        ...(command.length + args.length === 0 ? [] : line('Command', JSON.stringify([...command, ...args]))),
        ...(ports.length === 0
          ? []
          : line('Ports', ports.map(({ containerPort }) => containerPort).join(', '))),
        ...resourceLines(resources),
      ],
    }),
  );
  return [
    ...valueEntries(rest),
    ...optionalSection('Shared resources', resourceLines(shared)),
    ...section('Containers', containerEntries),
  ];
}

/**
 * Returns the Tasks table of a job's description. The descriptions of other kinds that own tasks also use
 * this table.
 */
export function taskEntries(tasks: readonly Task[], nowMs: number): Entry[] {
  if (tasks.length === 0) return [{ key: 'Tasks', value: '<none>' }];
  const rows = [...tasks]
    .sort(byName)
    .slice(0, maxTasks)
    .map((task) => [
      task.metadata.name,
      task.metadata.deletionTimestamp ? 'Terminating' : task.status.phase,
      task.spec.nodeName ?? '<none>',
      age(task.metadata.creationTimestamp, nowMs),
      reasonCell(task, nowMs),
    ]);
  const more = tasks.length > maxTasks ? [[`… and ${tasks.length - maxTasks} more`]] : [];
  return [{ key: 'Tasks', rows: [['NAME', 'PHASE', 'NODE', 'AGE', 'REASON'], ...rows, ...more] }];
}

function reasonCell(task: Task, nowMs: number): string {
  const health = healthOf(task, { nowMs });
  return health && isProblem(health) ? causeText(health) : whyCell(health);
}
