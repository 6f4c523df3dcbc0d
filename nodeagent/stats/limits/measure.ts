/** Takes two samples of some tasks and of their node, about a second apart. It changes nothing. */
import { join, relative } from 'node:path';
import type { ContainerUse } from '../../../api/kinds/tasks/limit-report.ts';
import { type Clock, sleep } from '../../../lib/clock.ts';
import { populatedCgroup } from '../../cgroup/cgroup-files.ts';
import { sampleGroup } from './cgroup-counters.ts';
import { measureMounts } from './file-systems.ts';
import { sampleMachine } from './machine.ts';
import type { Plan, PlanResult, TaskPlan } from './plan.ts';
import { ProcessSample } from './processes.ts';
import { sampleNetwork } from './sockets.ts';

const sampleMs = 1000;
/** How often the states of threads are read between the two samples, because the kernel does not add up their waits. */
const glances = 4;
const maxContainers = 8;
const maxMounts = 32;

export async function measurePlan(plan: Plan, clock: Clock): Promise<PlanResult> {
  const { cgroups, rootDirectory } = plan;
  const mounts = measureMounts(
    plan.tasks.map((task) => task.mounts.slice(0, maxMounts)),
    { rootDirectory, clock },
  );
  const machine = sampleMachine();
  const allTasks = cgroups && sampleGroup(cgroups, [cgroups.parent], clock);
  const tasks = plan.tasks.map((task) => sampleTask(task, plan, clock));
  const timers = Array.from({ length: glances }, (_, at) =>
    clock.after((sampleMs * (at + 1)) / (glances + 1), () => {
      for (const task of tasks) task.glance();
    }),
  );
  // A task without a running container has only its volumes to show, which need no second sample.
  if (plan.tasks.some(({ containers }) => containers.length > 0)) await sleep(clock, sampleMs);
  for (const timer of timers) timer.cancel();
  const node = { ...machine(), tasks: allTasks?.() };
  const finished = tasks.map((task) => task.finish());
  const mountUses = await mounts;
  return { node, tasks: finished.map((task, at) => ({ ...task, mounts: mountUses[at]! })) };
}

interface TaskSample {
  glance(): void;
  finish(): Omit<PlanResult['tasks'][number], 'mounts'>;
}

function sampleTask(task: TaskPlan, { cgroups }: Plan, clock: Clock): TaskSample {
  const startMs = clock.monotonicMs();
  const measured = task.containers.slice(0, maxContainers);
  const containers = measured.map(({ name, pid, cgroup, sharesLimits }) => {
    const hierarchy = cgroups && (cgroups.version === 1 ? join(cgroups.root, 'pids') : cgroups.root);
    // A container engine runs the processes in a cgroup of its own, below the one that the agent names.
    const directory = hierarchy && populatedCgroup(join(hierarchy, cgroup));
    // The limits of a task with one container equal the container's, and either cgroup may count a refusal.
    // The same holds for a container that shares its task's limits.
    const parents = task.containers.length === 1 || sharesLimits ? [task.cgroup] : [];
    const group =
      cgroups && directory
        ? sampleGroup(cgroups, [relative(hierarchy, directory), ...parents], clock)
        : undefined;
    const processes = task.hasOwnKernel
      ? undefined
      : new ProcessSample(
          { pid, directory, share: 1 / measured.length, needsSockets: task.hostNetwork },
          clock,
        );
    return { name, group, processes };
  });
  const owned = containers.flatMap(({ processes }) => [...(processes?.socketInodes ?? [])]);
  const [first] = task.hasOwnKernel ? [] : measured;
  const network = first && sampleNetwork(first.pid, task.hostNetwork ? new Set(owned) : undefined, clock);
  return {
    glance() {
      for (const { processes } of containers) processes?.glance();
    },
    finish() {
      const uses = containers.map(
        ({ name, group, processes }): ContainerUse => ({
          name,
          ...group?.(),
          processes: processes?.finish() ?? [],
          isPartial: processes?.isPartial || undefined,
        }),
      );
      const sockets = network?.();
      const gaps = [
        task.hasOwnKernel && 'its sandbox hides its processes, open files and connections',
        containers.some(({ group }) => !group) &&
          'it has no cgroup that counts its CPU throttling, memory and processes',
        task.containers.length > maxContainers && `only ${maxContainers} of its containers were measured`,
        task.mounts.length > maxMounts && `only ${maxMounts} of its mounts were measured`,
        uses.some(({ isPartial }) => isPartial) &&
          'it has too many processes, threads or files to examine all',
        sockets?.isPartial && 'its network has too many sockets to examine all',
      ].filter((gap) => typeof gap === 'string');
      return {
        sampleMs: Math.round(clock.monotonicMs() - startMs),
        containers: uses,
        network: sockets?.use,
        gaps,
      };
    },
  };
}
