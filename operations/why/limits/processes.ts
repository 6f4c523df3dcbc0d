/** Reads the number and the states of a container's processes, and the limits of each. Pure functions. */
import { containerSettingsOf } from '../../../api/kinds/tasks/container-settings.ts';
import type { ContainerUse, ProcessUse } from '../../../api/kinds/tasks/limit-report.ts';
import { localShellWord } from '../../../lib/platform.ts';
import { sumBy } from '../../../lib/sum.ts';
import { Remedies } from '../causes/remedies.ts';
import { raised } from './raise.ts';
import {
  bytesText,
  highShare,
  largest,
  type Observation,
  perContainer,
  placeOf,
  processText,
  type Reading,
  type Resource,
  sentence,
} from './reading.ts';
import { isFailing } from './symptoms.ts';
import { holdersOf } from './users.ts';

export const forkError =
  /EAGAIN|resource temporarily unavailable|\bfork\b|pthread_create|(create|start) (new |native )*thread/i;
const filesError = /EMFILE|too many open files|out of file descriptors|no file descriptors/i;

export const stoppedProcesses = perContainer((container, observation) => {
  const { task, graph } = observation;
  const { name, processes, isFrozen } = container;
  const place = placeOf(observation, container);
  if (isFrozen)
    return {
      reason: 'ContainerFrozen',
      level: 'Exhausted',
      message: `${place} is frozen (paused), so none of its processes runs; a snapshot or a backup does that briefly, and otherwise a user or a program has paused its cgroup on node ${task.spec.nodeName}`,
    };
  const stopped = processes.filter(({ isStopped }) => isStopped);
  if (stopped.length === 0) return undefined;
  // A job that a user has suspended in a shell is harmless.
  const isMain =
    processes[0]?.isStopped || largest(processes, ({ residentBytes }) => residentBytes)?.isStopped;
  const { description, command } = new Remedies(task, graph).run('Let it continue', 'exec', '-c', name);
  const script = `kill -CONT ${stopped.map(({ pid }) => Number(pid)).join(' ')}`;
  return {
    reason: 'ProcessStopped',
    level: isMain || isFailing(observation) ? 'Exhausted' : 'High',
    message: `${processText(stopped[0]!)} in ${place} is stopped by a signal (SIGSTOP) or a debugger${stopped.length > 1 ? `, like ${stopped.length - 1} more` : ''}`,
    fix: { description, command: `${command} -- sh -c ${localShellWord(script)}` },
  };
});

export const processLimit = perContainer((container, observation) => {
  const { limit, used = 0, refusals = 0, newRefusals = 0 } = container.pids ?? {};
  if (!limit || used < limit * (refusals > 0 ? 0.25 : highShare)) return undefined;
  const isNear = used >= limit * highShare;
  // The refusals are also counted if all tasks of the node together have reached their limit.
  const isHit = isNear
    ? newRefusals > 0 || (refusals > 0 && used >= limit)
    : newRefusals > 0 && used >= limit / 2;
  return {
    reason: 'ProcessLimit',
    level: isHit ? 'Exhausted' : isNear ? 'High' : 'Low',
    error: forkError,
    message: sentence(
      `${placeOf(observation, container)} has ${used} processes and threads, and its pids limit is ${limit}`,
      refusals > 0 && `the kernel has refused to fork ${refusals === 1 ? 'once' : `${refusals} times`}`,
      crowdText(container, used),
    ),
    fix: raised(observation, {
      container: container.name,
      resource: 'pids',
      atLeast: Math.max(2 * limit, 2 * used, 256),
    }),
  };
});

/** Says what most of the processes are. A zombie counts towards the limit, but is in no cgroup's list. */
function crowdText({ processes, isPartial }: ContainerUse, used: number): string | undefined {
  const threadsOf = (some: readonly ProcessUse[]): number => sumBy(some, ({ threads }) => threads);
  const zombies = isPartial || processes.length === 0 ? 0 : used - threadsOf(processes);
  if (zombies >= Math.max(5, used / 2)) return `${zombies} are zombies, which their parent does not reap`;
  const crowd = largest([...Map.groupBy(processes, ({ name }) => name).values()], threadsOf);
  return crowd && `${isPartial ? 'at least ' : ''}${threadsOf(crowd)} belong to ${crowd[0]!.name}`;
}

/** Above this limit, a burst that has ended before the sample is implausible. */
const lowFileLimit = 16_384;

export const openFiles = perContainer((container, observation) => {
  const shareOf = ({ openFiles = 0, ulimits }: ProcessUse): number =>
    openFiles / (ulimits.nofile ?? Infinity);
  const process = largest(container.processes, shareOf);
  const { openFiles = 0, socketShare = 0, ulimits: { nofile = Infinity } = {} } = process ?? {};
  if (!process || (shareOf(process) < highShare && nofile > lowFileLimit)) return undefined;
  const { ulimits = [] } = containerSettingsOf(observation.task, container.name);
  return {
    reason: 'OpenFileLimit',
    level: openFiles >= nofile ? 'Exhausted' : shareOf(process) >= highShare ? 'High' : 'Low',
    error: filesError,
    message: sentence(
      `${processText(process)} in ${placeOf(observation, container)} has ${openFiles} open files, and its limit (ulimit nofile) is ${nofile}`,
      socketShare > 0.5 &&
        (socketsText(observation, openFiles) ?? 'most of these file descriptors are sockets'),
      ulimits.some(({ name }) => name === 'nofile')
        ? 'raise nofile in the ulimits of its Compose file'
        : nofile <= lowFileLimit &&
            'the limit is not in its spec, so look for ulimit or prlimit in its command',
    ),
  };
});

/** Says which connections account for at least a third of the open files. */
function socketsText(observation: Observation, openFiles: number): string | undefined {
  const { listeners = [], destinations = [] } = observation.report.network ?? {};
  const leaked = sumBy([...listeners, ...destinations], ({ closeWait }) => closeWait);
  if (leaked >= openFiles / 3)
    return `${leaked} are connections in CLOSE_WAIT, which the program never closed`;
  const [holder] = listeners[0] ? holdersOf(listeners[0], observation) : [];
  if (holder && holder.amount >= openFiles / 3)
    return `${holder.text} holds ${holder.amount} connections to it`;
  const outgoing = destinations.find(({ sockets, timeWait }) => sockets - timeWait >= openFiles / 3);
  return (
    outgoing &&
    `${outgoing.sockets - outgoing.timeWait} are connections to port ${outgoing.port} of ${outgoing.address}`
  );
}

/** The other limits of a process. The kernel counts no refusals for them, so the log has to confirm each. */
const otherLimits = [
  {
    name: 'fsize',
    title: 'file size',
    error: /EFBIG|file too large|file size limit|SIGXFSZ/i,
    text: bytesText,
  },
  {
    name: 'as',
    title: 'address space',
    error: /ENOMEM|cannot allocate|out of memory|allocation failed/i,
    text: bytesText,
  },
  { name: 'nproc', title: 'processes', error: forkError, text: String },
] as const;

export const ulimits: Resource = (observation) =>
  observation.report.containers.flatMap((container) =>
    otherLimits.flatMap(({ name, title, error, text }): Reading[] => {
      const threads = sumBy(container.processes, (each) => each.threads);
      const usedBy = (each: ProcessUse): number =>
        ({ fsize: Infinity, as: each.addressSpaceBytes, nproc: threads })[name];
      const process = container.processes.find(
        (each) => usedBy(each) / 0.5 >= (each.ulimits[name] ?? Number.NaN),
      );
      if (!process) return [];
      const message = `${processText(process)} in ${placeOf(observation, container)} has a limit of ${title} (ulimit ${name}) of ${text(process.ulimits[name]!)}`;
      return [{ reason: 'Ulimit', level: 'Low', error, message }];
    }),
  );

/** What a process waits for, by the kernel function in which it sleeps. */
const waits: readonly [RegExp, string][] = [
  [/lock_inode_wait|^fcntl_setlk|lock_file_wait|_flock$/, 'a file lock that another process holds'],
  [/pipe_write$/, 'a full pipe, which nothing reads'],
  [/^(wait_for_partner|fifo_open)/, 'the other end of a named pipe'],
  [
    /^(rpc_wait_bit_killable|request_wait_answer|fuse_simple_request|ceph_mdsc_wait_request)/,
    'a network file system',
  ],
];

export const blockedProcesses = perContainer((container, observation) => {
  for (const [functions, what] of waits) {
    const blocked = container.processes.find(({ sleepsIn }) => sleepsIn.some((each) => functions.test(each)));
    if (!blocked) continue;
    const message = `${processText(blocked)} in ${placeOf(observation, container)} is blocked, and waits for ${what}`;
    return { reason: 'ProcessBlocked', level: 'Contended', message };
  }
  return undefined;
});
