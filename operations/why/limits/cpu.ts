/** Reads whether a container gets the CPU that it wants. Pure functions. */
import type { ContainerUse, ProcessUse } from '../../../api/kinds/tasks/limit-report.ts';
import { sumBy } from '../../../lib/sum.ts';
import { workloadOf } from '../causes/remedies.ts';
import { idKey, idOf } from '../diagnosis.ts';
import { isShared, raised, specified } from './raise.ts';
import { largest, perContainer, percent, placeOf, processText, sentence } from './reading.ts';
import { waitingConnections } from './symptoms.ts';
import { mainUser } from './users.ts';

const throttledShare = 0.6;
/** A process that gets this part of a core has not merely been kept waiting. */
const progressShare = 0.2;

const demandOf = ({ runShare, waitShare }: ProcessUse): number => runShare + waitShare;

/** Under a very low limit, a short burst is followed by a pause that can last longer than the sample. */
function isThrottled({ cpu, processes }: ContainerUse): boolean {
  if (!cpu) return false;
  const isWaiting = processes.some(({ waitShare }) => waitShare >= 0.5);
  return (
    cpu.throttledShare >= throttledShare ||
    (cpu.throttledShare >= 0.2 && cpu.throttledShareSinceStart >= throttledShare && isWaiting)
  );
}

export const cpuThrottling = perContainer((container, observation) => {
  const { name, cpu, processes } = container;
  if (!cpu || !isThrottled(container)) return undefined;
  const raise = { container: name, resource: 'cpu', title: 'CPU', atLeast: 500 };
  const limit = specified(observation, raise);
  // A shared limit throttles all containers, so report it for the one that uses the most.
  const sharers = observation.report.containers.filter((each) =>
    isShared(observation.task, { ...raise, container: each.name }),
  );
  const isSharer = sharers.includes(container);
  if (isSharer && largest(sharers, (each) => each.cpu?.usedMilli ?? 0) !== container) return undefined;
  const busiest = largest(processes, ({ runShare }) => runShare);
  return {
    reason: 'CPUThrottled',
    level: 'Saturated',
    message: sentence(
      `${placeOf(observation, container)} is throttled ${percent(cpu.throttledShare)} of the time by ${limit ? `${isSharer ? "its task's" : 'its'} CPU limit of ${limit}m` : 'a CPU limit that is not in its spec'}`,
      busiest && processes.length > 1 && `${processText(busiest)} uses the most`,
    ),
    fix: limit ? raised(observation, raise) : undefined,
  };
});

export const cpuWaiting = perContainer((container, observation) => {
  const { task, report, graph } = observation;
  const { cpu: machine, tasks } = report.node;
  const starved = largest(container.processes, ({ waitShare }) => waitShare);
  const own = container.cpu?.usedMilli ?? 1000 * sumBy(container.processes, ({ runShare }) => runShare);
  if (!machine || !starved || starved.waitShare < 0.6 || isThrottled(container)) return undefined;
  const capacity = machine.cores * 1000;
  if (machine.busyShare < 0.8 || own >= 1000 * progressShare) return undefined;
  const isByTasks = (tasks?.cpu?.usedMilli ?? 0) - own >= capacity / 2;
  const isStalled = starved.waitShare >= 0.9 && waitingConnections(observation) > 0;
  // A machine that is merely busy keeps every process waiting for much of the time.
  if (!isByTasks && !isStalled) return undefined;
  const user = mainUser(({ cpuMilli }) => cpuMilli, capacity, observation);
  const hog = user?.id && idKey(user.id) !== idKey(idOf(workloadOf(task, graph))) ? user : undefined;
  const raise = {
    container: container.name,
    resource: 'cpu',
    title: 'CPU',
    part: 'request',
    atLeast: 250,
  } as const;
  const request = specified(observation, raise);
  return {
    reason: 'CPUStarvation',
    level: isByTasks && isStalled ? 'Saturated' : 'Contended',
    message: sentence(
      `${placeOf(observation, container)} waits for a CPU ${percent(starved.waitShare)} of the time, and requests ${request ? `${request}m` : 'none'}`,
      `the CPUs of node ${task.spec.nodeName} are ${percent(machine.busyShare)} busy`,
      hog
        ? `${hog.text} uses ${hog.amount}m of its ${capacity}m`
        : isByTasks && 'other tasks use most of them',
    ),
    origin: hog?.id,
    fix: raised(observation, raise),
  };
});

/** More CPU does not help a thread that never sleeps, so this reading has no fix. */
export const busyProcesses = perContainer((container, observation) => {
  const running = container.processes.filter((each) => demandOf(each) >= 0.95 && each.runShare > 0);
  const busiest = largest(running, ({ runShare }) => runShare);
  const [waiting, total] = [waitingConnections(observation), sumBy(running, ({ runShare }) => runShare)];
  if (!busiest || isThrottled(container) || total < (waiting > 0 ? progressShare : 0.6)) return undefined;
  const others =
    running.length > 1
      ? `, and so ${running.length > 2 ? `do ${running.length - 1} others` : 'does another'}`
      : '';
  return {
    reason: 'CPUBound',
    level: waiting > 0 ? 'Saturated' : 'Contended',
    message: sentence(
      `${processText(busiest)} in ${placeOf(observation, container)} uses the CPU without pause${others}, as in an endless loop or under overload`,
      waiting > 0 && `${waiting} of its connections wait for it`,
    ),
  };
});
