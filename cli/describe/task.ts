/** Describes a Task: its node, the state of its containers and, if it is pending, the reason. */
import { containerStatusesOf } from '../../api/kinds/tasks/container-health.ts';
import type { ContainerState, ContainerStatus, Pending, Task } from '../../api/kinds/tasks/task.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { shellWord } from '../../lib/shell-quote.ts';
import { conditionEntries } from './conditions.ts';
import { inputEntries } from './container-inputs.ts';
import { metadataEntries } from './generic.ts';
import { type Entry, line, optionalSection, section, timestampWithAge } from './outline.ts';

export function describeTask(task: Task, nowMs: number): Entry[] {
  const { spec, status } = task;
  return [
    ...metadataEntries(task, nowMs),
    ...line('Job', spec.job),
    ...line('Index', spec.index),
    ...line('Attempt', spec.attempt),
    ...line('Priority', priorityText(task)),
    ...line('Node', spec.nodeName ?? '<none>'),
    ...line('Address', status.hostIP),
    ...line('Started', timestampWithAge(status.startTime, nowMs)),
    ...line('Ended', timestampWithAge(status.finishTime, nowMs)),
    ...line('Phase', status.phase),
    ...line('Reason', status.reason),
    ...line('Message', status.message),
    ...pendingEntries(status.pending, nowMs),
    ...optionalSection('Shared resources', resourceLines(spec.resources)),
    ...optionalSection('Init containers', containerEntries(task, spec.initContainers ?? [], nowMs)),
    ...section('Containers', containerEntries(task, spec.containers, nowMs)),
    ...conditionEntries(status.conditions, nowMs),
    ...placementEntries(spec),
  ];
}

function priorityText({ spec: { priority, priorityClassName } }: Task): string | undefined {
  if (priority === undefined) return priorityClassName;
  return priorityClassName ? `${priority} (${priorityClassName})` : String(priority);
}

/**
 * Returns the Pending section of a task's description. The section explains why the task is not running, and
 * its first line is a summary.
 */
function pendingEntries(pending: Pending | undefined, nowMs: number): Entry[] {
  if (!pending) return [];
  const { reason, message, since, nodes, closest } = pending;
  const short = Object.entries(closest?.short ?? {}).map(
    ([resource, amount]) => `${amount} ${resource} short`,
  );
  return section('Pending', [
    ...line('Why', message),
    ...line('Reason', reason),
    ...line('Since', timestampWithAge(since, nowMs)),
    ...(nodes
      ? section(
          `Nodes (${nodes.total})`,
          nodes.rejected.map(({ filter, reason: eventReason, count }) => ({
            key: `${count} by ${filter}`,
            value: eventReason,
          })),
        )
      : []),
    ...(closest
      ? line('Closest node', `${closest.node}: ${short.join(', ') || 'no resource shortage'}`)
      : []),
  ]);
}

function containerEntries(task: Task, containers: readonly Container[], nowMs: number): Entry[] {
  return containers.map((container) => {
    const status = containerStatusesOf(task).find(({ name }) => name === container.name);
    return {
      key: container.name,
      entries: [...containerLines(container, status, nowMs), ...inputEntries(container, task.spec.volumes)],
    };
  });
}

function containerLines(container: Container, status: ContainerStatus | undefined, nowMs: number): Entry[] {
  const { image, command, args, workingDir, ports = [], resources } = container;
  return [
    ...line('Image', image ?? '<host>'),
    ...line('Command', command?.map(shellWord).join(' ')),
    ...line('Args', args?.map(shellWord).join(' ')),
    ...line('Working dir', workingDir),
    ...(ports.length === 0
      ? []
      : line(
          'Ports',
          ports
            .map(
              ({ name, containerPort, protocol }) =>
                `${containerPort}/${protocol}${name ? ` (${name})` : ''}`,
            )
            .join(', '),
        )),
    ...stateEntries('State', status?.state, nowMs),
    ...stateEntries('Last state', status?.lastState, nowMs),
    ...line('Ready', status?.ready ?? false),
    ...line('Restarts', status?.restartCount ?? 0),
    ...line('Process id', status?.pid),
    ...resourceLines(resources),
  ];
}

export function resourceLines({ requests, limits }: Container['resources'] = {}): Entry[] {
  return [...line('Requests', amounts(requests)), ...line('Limits', amounts(limits))];
}

function stateEntries(key: string, state: ContainerState | undefined, nowMs: number): Entry[] {
  if (state?.running)
    return line(
      key,
      `Running since ${timestampWithAge(state.running.startedAt, nowMs) ?? 'an unknown time'}`,
    );
  if (state?.waiting) return line(key, describeState('Waiting', state.waiting));
  if (!state?.terminated) return key === 'State' ? line(key, 'Waiting') : [];
  const { exitCode, signal, startedAt, finishedAt } = state.terminated;
  return [
    ...line(key, describeState('Terminated', state.terminated)),
    ...optionalSection(`${key}, details`, [
      ...line('Exit code', signal ? `${exitCode} (signal ${signal})` : exitCode),
      ...line('Started', timestampWithAge(startedAt, nowMs)),
      ...line('Finished', timestampWithAge(finishedAt, nowMs)),
    ]),
  ];
}

function describeState(state: string, { reason, message }: { reason?: string; message?: string }): string {
  return `${state}${reason ? ` (${reason})` : ''}${message ? `: ${message}` : ''}`;
}

function placementEntries({ nodeSelector = {}, tolerations = [] }: Task['spec']): Entry[] {
  const selectors = Object.entries(nodeSelector).map(([key, value]) => `${key}=${value}`);
  const tolerated = tolerations.map(
    ({ key = '*', operator, value, effect }) =>
      `${key}${operator === 'Exists' ? '' : `=${value ?? ''}`}${effect ? `:${effect}` : ''}`,
  );
  return [
    ...(selectors.length === 0 ? [] : [{ key: 'Node selector', value: selectors }]),
    ...(tolerated.length === 0 ? [] : [{ key: 'Tolerations', value: tolerated }]),
  ];
}

export function amounts(list: Readonly<Record<string, string>> = {}): string | undefined {
  const texts = Object.entries(list).map(([resource, quantity]) => `${resource} ${quantity}`);
  return texts.length === 0 ? undefined : texts.join(', ');
}
