/** Finds why a task does not work: its node, its volumes, or one of its containers. Pure functions. */

import { imagePinsOf } from '../../../api/kinds/images/image-pins.ts';
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { Job, Node, PersistentVolumeClaim, type Task } from '../../../api/kinds/resources.ts';
import { containerHealth, containerStatusesOf } from '../../../api/kinds/tasks/container-health.ts';
import { closedPortReason } from '../../../api/kinds/tasks/listening-ports.ts';
import { sandboxOf } from '../../../api/kinds/tasks/sandboxes.ts';
import { targetPortNumber } from '../../../api/kinds/tasks/target-port.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { claimNamesOf } from '../../../api/kinds/tasks/task-references.ts';
import { listeningPort } from '../../../api/kinds/tasks/task-request.ts';
import { effectiveLimit } from '../../../api/kinds/tasks/task-resources.ts';
import type { ContainerStatus } from '../../../api/kinds/tasks/task-schema.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { isProblem } from '../../../api/meta/health.ts';
import { formatRoundedBytes, milliCpu, wholeUnits } from '../../../api/meta/quantity.ts';
import { NextDeadline } from '../../../lib/next-deadline.ts';
import type { Remedy } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { type Cause, type Finding, recentKillMs } from './finding.ts';
import { listImages, pullRemedies } from './pulls.ts';
import { brokenReference } from './references.ts';
import { Remedies, sharedAmountRemedy, templateRemedies } from './remedies.ts';
import { examineUnscheduled, hostPortAdvice } from './scheduling.ts';
import { claimCause } from './storage.ts';

/** The health reasons of a program that starts and then fails, which something outside the task can cause. */
export const programFailures = [
  'Error',
  'CrashLoopBackOff',
  'Restarted',
  'ReadinessProbeFailed',
  'LivenessProbeFailed',
  'StartupProbeFailed',
];

export interface FailingContainer {
  task: Task;
  spec: Container;
  status: ContainerStatus;
  /** Which run's log shows the failure. Unset if the container has never run. */
  log: 'current' | 'previous' | undefined;
}

export function examineTask(task: Task, graph: ObjectGraph): Finding {
  const { metadata, spec, status } = task;
  const health = graph.health(task);
  if (!health || health.state === 'Complete') return {};
  if (status.phase === 'Pending' && spec.nodeName === undefined) return examineUnscheduled(task, graph);
  if (health.state === 'Healthy') return { next: faultyClaim(task, graph) };
  if (health.message === '' && !isProblem(health)) return {};
  const own = { reason: health.reason, message: `task ${metadata.name}: ${health.message || health.reason}` };
  if (status.phase === 'Unknown') return { cause: own, next: graph.get(Node, task, spec.nodeName) };
  const container = failingContainer(task, graph);
  if (container && lacksCpu(container, health.reason))
    return { cause: cpuCause(container, own.message, graph) };
  const advice = container ? adviceFor(container, health.reason, graph) : {};
  const cause = brokenReference(task, health.message, graph) ?? {
    ...own,
    isSymptom: programFailures.includes(health.reason) && !advice.fix,
    inspect: container && logRemedy(container, graph),
    ...advice,
    message: [own.message, advice.message ?? []].flat().join('; '),
  };
  const next = [...programFailures, 'Evicted', 'FailedMount'].includes(health.reason)
    ? blockingClaim(task, graph)
    : undefined;
  return { cause, next, program: programFailures.includes(health.reason) ? task : undefined };
}

/** Returns whether the namespace stores images of this name, but not this version. */
function isUnbuilt({ metadata }: Task, image: string): boolean {
  const pin = imagePinsOf(metadata).get(image);
  return pin !== undefined && pin.digest === undefined;
}

function lacksCpu({ status: { starvedProbe } }: FailingContainer, reason: string): boolean {
  if (['ReadinessProbeFailed', 'Starting'].includes(reason)) return starvedProbe === 'readiness';
  return starvedProbe !== undefined && ['LivenessProbeFailed', 'StartupProbeFailed'].includes(reason);
}

/** Returns a claim that the task cannot use. A volume that is only almost full still accepts writes. */
export function blockingClaim(task: Task, graph: ObjectGraph): PersistentVolumeClaim | undefined {
  const claim = faultyClaim(task, graph);
  return claim && claimCause(claim, graph)?.reason !== 'VolumeAlmostFull' ? claim : undefined;
}

export function isSameVersion(one: Task, other: Task): boolean {
  return one.metadata.labels?.[templateHashLabel] === other.metadata.labels?.[templateHashLabel];
}

/** Returns whether the task's job has a ready task with another template, as in a rollout that is stuck. */
export function otherVersionServes(task: Task, graph: ObjectGraph): boolean {
  const job = graph.ownerOf(task, [Job]);
  return (
    job !== undefined && graph.tasksOf(job).some((each) => isServing(each) && !isSameVersion(each, task))
  );
}

export function faultyClaim(task: Task, graph: ObjectGraph): PersistentVolumeClaim | undefined {
  return claimNamesOf(task)
    .flatMap((name) => graph.get(PersistentVolumeClaim, task, name) ?? [])
    .find((claim) => claimCause(claim, graph));
}

/** Returns the container that the task's health is about. */
export function failingContainer(task: Task, graph: ObjectGraph): FailingContainer | undefined {
  const { state, reason } = graph.health(task) ?? {};
  if (state === 'Healthy' || state === 'Complete') return undefined;
  const all = containerStatusesOf(task);
  const healthOf = (each: ContainerStatus) => containerHealth(task, each, new NextDeadline(graph.nowMs));
  const alike = all.filter((each) => healthOf(each)?.reason === reason);
  const status =
    alike.find((each) => healthOf(each)?.state === state) ?? alike[0] ?? all.find(({ ready }) => !ready);
  const spec = [...task.spec.containers, ...(task.spec.initContainers ?? [])].find(
    ({ name }) => name === status?.name,
  );
  if (!status || !spec) return undefined;
  const { running, waiting, terminated = status.lastState?.terminated } = status.state;
  const hasRun = running !== undefined || terminated?.startedAt !== undefined;
  const hasRestarted = terminated && (running || waiting?.reason === 'ContainerCreating');
  const run = hasRestarted && reason !== 'ReadinessProbeFailed' ? 'previous' : 'current';
  return { task, spec, status, log: hasRun ? run : undefined };
}

function logRemedy({ task, spec, log }: FailingContainer, graph: ObjectGraph): Remedy | undefined {
  const flags = ['-c', spec.name, ...(log === 'previous' ? ['--previous'] : [])];
  return log && new Remedies(task, graph).run('Read the whole log', 'logs', ...flags);
}

const exitCodeHints: Readonly<Record<number, string>> = {
  0: 'a service must keep running, so run the program in the foreground, or use a Batch job',
  126: 'a shell uses this code for a file that is not executable',
  127: 'a shell uses this code for a command that does not exist',
  137: 'the process was killed with SIGKILL',
  139: 'the process had a segmentation fault',
};

/** Returns advice for a failing container. Its message complements the message of the task's health. */
function adviceFor(container: FailingContainer, reason: string, graph: ObjectGraph): Partial<Cause> {
  const { spec, status } = container;
  const { exitCode = 1 } = status.state.terminated ?? status.lastState?.terminated ?? {};
  if (status.pullFailure) return pullRemedies(status.pullFailure, container.task, graph);
  switch (reason) {
    case 'OOMKilled':
      return memoryAdvice(container, graph);
    case 'LivenessProbeFailed':
      return probeAdvice(container, 'livenessProbe', graph);
    case 'StartupProbeFailed':
      return probeAdvice(container, 'startupProbe', graph);
    case 'ReadinessProbeFailed':
    case 'Starting':
      return status.state.running
        ? probeAdvice(container, status.started ? 'readinessProbe' : 'startupProbe', graph)
        : {};
    case 'ErrImagePull':
    case 'ErrImageNeverPull':
    case 'ImagePullBackOff':
      if (spec.image && isUnbuilt(container.task, spec.image))
        return {
          inspect: new Remedies(container.task, graph).inNamespace(
            'Build the image, in its source folder',
            'build',
            '-t',
            spec.image.replace(/@.*/, ''),
            '.',
          ),
        };
      return { inspect: listImages };
    case 'PortInUse':
      return hostPortAdvice(container.task, graph);
    case 'ContainerCannotRun':
      return spec.command?.[0]?.includes(' ')
        ? { message: 'command must be a list with one item for each word' }
        : {};
    case 'Error':
    case 'CrashLoopBackOff':
      if (status.peakMemory && exitCode !== 0) return lostProcessAdvice(container, graph);
      return {
        message: exitCodeHints[exitCode],
        isSymptom: ![126, 127].includes(exitCode),
      };
    default:
      return {};
  }
}

/**
 * Advises on a container that failed after the kernel had killed another process than its main one for lack of memory.
 * The status does not say when, so in a long run the program may have recovered, and failed for another reason.
 */
function lostProcessAdvice(container: FailingContainer, graph: ObjectGraph): Partial<Cause> {
  const { state, lastState } = container.status;
  const { startedAt = '', finishedAt = '' } = state.terminated ?? lastState?.terminated ?? {};
  const fact = 'during that run, the kernel killed one of its processes for lack of memory';
  if (!(Date.parse(finishedAt) - Date.parse(startedAt) <= recentKillMs)) return { message: fact };
  const { message, fix } = memoryAdvice(container, graph);
  return { message: `${fact}; ${message}`, fix, isSymptom: false };
}

function memoryAdvice({ task, spec, status }: FailingContainer, graph: ObjectGraph): Partial<Cause> {
  const { amount: limit, isShared } = effectiveLimit(task.spec, spec, 'memory') ?? {};
  const whose = sandboxOf(task.spec.runtimeHandler)
    ? 'the peak usage of its whole sandbox'
    : 'its peak usage';
  const peak = status.peakMemory && `${whose} was ${status.peakMemory}`;
  if (limit === undefined)
    return {
      message: [peak ?? [], 'it has no limit, so set a memory request that covers its usage']
        .flat()
        .join('; '),
    };
  const doubled = formatRoundedBytes(2 * wholeUnits(limit));
  const shared = task.spec.resources?.limits?.['memory'];
  if (shared !== undefined && (isShared || wholeUnits(doubled) > wholeUnits(shared))) {
    const amount = formatRoundedBytes(2 * wholeUnits(shared));
    return {
      message: [peak ?? [], `all its containers together may use ${shared}`].flat().join('; '),
      fix: isShared
        ? sharedAmountRemedy(task, graph, { part: 'limits', resource: 'memory', amount })
        : undefined,
    };
  }
  const remedies = templateRemedies(task, graph);
  const description = `Raise the memory limit to ${doubled}`;
  const fix = task.spec.containers.includes(spec)
    ? (remedies?.setParameter(description, 'memory', doubled) ??
      remedies?.run(description, 'set resources', '-c', spec.name, '--limits', `memory=${doubled}`))
    : remedies?.replace(/\/initContainers\/\d+\/resources\/limits\/memory$/, limit, doubled);
  return { message: peak, fix };
}

/** A limit below one core can hold back a single thread, so it is suspected first. */
function cpuCause({ task, spec }: FailingContainer, symptom: string, graph: ObjectGraph): Cause {
  const sharedRequest = task.spec.resources?.requests?.['cpu'];
  const request = sharedRequest ?? spec.resources.requests?.['cpu'];
  const { amount: limit, isShared: isSharedLimit } = effectiveLimit(task.spec, spec, 'cpu') ?? {};
  const wanted = Math.max(250, 2 * milliCpu(request ?? '0'));
  const isLimited = limit !== undefined && milliCpu(limit) < Math.max(1000, wanted);
  const [field, amount] = isLimited ? ['limit', Math.max(wanted, 2 * milliCpu(limit))] : ['request', wanted];
  const detail = isLimited
    ? `its CPU limit is ${limit}`
    : `it requests ${request ? `${request} of` : 'no'} CPU, and competes for the cores of node ${task.spec.nodeName}`;
  // The API server refuses a container's limit above the task's.
  const fits = Number(amount) <= (milliCpu(task.spec.resources?.limits?.['cpu'] ?? 0) || Infinity);
  const remedies = fits && task.spec.containers.includes(spec) ? templateRemedies(task, graph) : undefined;
  const flags = ['-c', spec.name, `--${field}s`, `cpu=${amount}m`];
  return {
    reason: 'CPUStarvation',
    message: `${symptom}; ${detail}`,
    fix: (isLimited ? isSharedLimit : sharedRequest !== undefined)
      ? sharedAmountRemedy(task, graph, {
          part: isLimited ? 'limits' : 'requests',
          resource: 'cpu',
          amount: `${amount}m`,
        })
      : remedies?.run(`Raise the CPU ${field} to ${amount}m`, 'set resources', ...flags),
  };
}

function probeAdvice(
  { task, spec }: FailingContainer,
  field: 'readinessProbe' | 'livenessProbe' | 'startupProbe',
  graph: ObjectGraph,
): Partial<Cause> {
  const { httpGet, tcpSocket, grpc } = spec[field] ?? {};
  const targetPort = (httpGet ?? tcpSocket ?? grpc)?.port;
  const port =
    targetPort === undefined ? undefined : targetPortNumber(task.spec, { targetPort, protocol: 'TCP' });
  if (port === undefined || (httpGet ?? tcpSocket)?.host) return {};
  const closed = closedPortReason(task, port);
  if (!closed)
    return { message: `the probe checks ${httpGet ? `${httpGet.path ?? '/'} on ` : ''}port ${port}` };
  // Suggest no other port while the program is still starting, because it may open the probe's port later.
  const isWrong = closed.reason === 'PortNotListening' && isProblem(graph.health(task));
  const fix = isWrong
    ? templateRemedies(task, graph)?.replace(/Probe\/\w+\/port$/, targetPort, onlyOpenPort(task))
    : undefined;
  return { message: `the task ${closed.message}`, fix };
}

/** Returns the task's open non-loopback port if there is exactly one, as its containerPort if the spec declares it. */
export function onlyOpenPort({ spec, status }: Task): number | undefined {
  const [open, ...others] = (status.listeningPorts ?? []).filter(({ loopbackOnly }) => !loopbackOnly);
  if (!open || others.length > 0) return undefined;
  const declared = spec.containers
    .flatMap(({ ports = [] }) => ports)
    .find((port) => listeningPort(port, spec) === open.port);
  return declared?.containerPort ?? open.port;
}
