/** Describes a Mesos Framework: its scheduler, roles, capabilities, offers and tasks. */
import type { Framework, Offer, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { age } from '../../lib/terminal/age.ts';
import { metadataEntries } from './generic.ts';
import { taskEntries } from './job.ts';
import { type Entry, line, timestampWithAge } from './outline.ts';
import { amounts } from './task.ts';

interface FrameworkObjects {
  tasks: readonly Task[];
  offers: readonly Offer[];
  nowMs: number;
}

export function describeFramework(framework: Framework, { tasks, offers, nowMs }: FrameworkObjects): Entry[] {
  const { spec, status } = framework;
  const open = tasks.filter((task) => !isTerminal(task.status.phase)).length;
  return [
    ...metadataEntries(framework, nowMs),
    ...line('Scheduler', schedulerText(framework)),
    ...line(
      'Since',
      timestampWithAge(status.connected ? status.reregisteredTime : status.disconnectedTime, nowMs),
    ),
    ...line('Web UI', spec.webUrl),
    ...line('Principal', spec.principal),
    ...line('User', spec.user),
    ...line('Roles', spec.roles.map((role) => roleText(role, status)).join(', ')),
    ...line('Capabilities', spec.capabilities.join(', ') || undefined),
    ...line('Failover timeout', `${spec.failoverTimeoutSeconds}s`),
    ...line('Running', `${open} of ${tasks.length} tasks are active`),
    { key: 'Offers', rows: offerRows(offers, nowMs) },
    ...taskEntries(tasks, nowMs),
  ];
}

function schedulerText({ spec, status }: Framework): string {
  const state = status.connected ? 'connected' : 'disconnected';
  return spec.hostname ? `${state}, on ${spec.hostname}` : state;
}

function roleText(role: string, { suppressedRoles = [] }: Framework['status']): string {
  return suppressedRoles.includes(role) ? `${role} (offers suppressed)` : role;
}

function offerRows(offers: readonly Offer[], nowMs: number): string[][] {
  if (offers.length === 0) return [['<none>']];
  const rows = offers.map(({ metadata, spec }) => [
    metadata.name,
    spec.node,
    spec.role,
    amounts(spec.resources) ?? '',
    age(metadata.creationTimestamp, nowMs),
  ]);
  return [['NAME', 'NODE', 'ROLE', 'RESOURCES', 'AGE'], ...rows];
}
