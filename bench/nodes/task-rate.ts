/**
 * Measures short tasks per second on one real node, through Gantry, Kubernetes, Nomad and Slurm in turn. Requires root.
 *
 *   npm run bench -- task-rate [SYSTEM…] [--tasks 300] [--in-flight 100]
 */
import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { parallel } from '../kit/control-plane.ts';
import { Interrupted, interruptible } from '../kit/interruptible.ts';
import { percentile, type Table } from '../kit/table.ts';
import { nomadTasks } from '../kit/task-rate/nomad-jobs.ts';
import { gantryTasks, kubernetesTasks } from '../kit/task-rate/pods.ts';
import { slurmTasks } from '../kit/task-rate/slurm-jobs.ts';
import { maxInFlight, type Submit, type TaskSystem, taskCommand } from '../kit/task-rate/task-system.ts';
import { UsageError } from '../kit/usage-error.ts';

const allSystems = [gantryTasks, kubernetesTasks, ...nomadTasks, slurmTasks];
const warmUpShare = 0.1;
const taskTimeoutSeconds = 120;

interface Settings {
  systems: TaskSystem[];
  tasks: number;
  inFlight: number;
}

interface Figures {
  perSecond: number;
  cpuMs: number;
  busyCores: number;
  medianSeconds: number;
}

export async function run(args: string[]): Promise<Table> {
  const settings = settingsOf(args);
  const rows: Table['rows'] = [];
  const notes: string[] = [];
  let ours: number | undefined;
  for (const system of settings.systems) {
    const { name, missing, isolation } = system;
    if (missing.length > 0) {
      rows.push([name, 'skipped']);
      notes.push(`${name}: cannot find ${missing.join(', ')}`);
      continue;
    }
    try {
      const { perSecond, cpuMs, busyCores, medianSeconds } = await measure(system, settings);
      if (system === gantryTasks) ours = perSecond;
      rows.push([
        name,
        perSecond,
        ours ? `${(ours / perSecond).toFixed(2)} ×` : '',
        cpuMs,
        busyCores,
        medianSeconds,
      ]);
      notes.push(`${name}: ${isolation}`);
      console.error(`${name}: ${perSecond.toFixed(1)} tasks per second`);
    } catch (error) {
      if (error instanceof Interrupted) throw error;
      rows.push([name, 'failed']);
      notes.push(`${name}: ${messageOf(error)}`);
      process.exitCode = 1;
    }
  }
  return {
    title: `${settings.tasks} tasks that run "${taskCommand.join(' ')}" on one node, ${settings.inFlight} at a time`,
    columns: [
      '',
      'per second',
      "Gantry's ratio",
      'CPU for each, ms',
      'busy cores',
      'median until success, s',
    ],
    rows,
    notes: [...notes, 'CPU time is that of the whole machine.'],
  };
}

function settingsOf(args: string[]): Settings {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      tasks: { type: 'string', default: '300' },
      'in-flight': { type: 'string', default: String(maxInFlight) },
    },
  });
  const count = (flag: keyof typeof values, most: number): number => {
    const value = Number(values[flag]);
    if (Number.isInteger(value) && value >= 1 && value <= most) return value;
    throw new UsageError(`--${flag} must be an integer from 1 to ${most}, not "${values[flag]}"`);
  };
  const names = allSystems.map(({ name }) => name);
  const unknown = positionals.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`unknown system "${unknown}"; choose from ${names.join(', ')}`);
  return {
    systems: allSystems.filter(({ name }) => positionals.length === 0 || positionals.includes(name)),
    tasks: count('tasks', 5000),
    inFlight: count('in-flight', maxInFlight),
  };
}

function measure(system: TaskSystem, settings: Settings): Promise<Figures> {
  const waiting = new Map<string, (failure: string | undefined) => void>();
  const runTask = async (submit: Submit, name: string): Promise<void> => {
    const ended = new Promise<string | undefined>((resolve) => waiting.set(name, resolve));
    await submit(name);
    const timer = systemClock.after(taskTimeoutSeconds * 1000, () =>
      waiting.get(name)!(`no result within ${taskTimeoutSeconds} s`),
    );
    const failure = await ended;
    timer.cancel();
    if (failure !== undefined) throw new Error(`task ${name} failed: ${failure}`);
  };
  return system.use(
    (name, failure) => waiting.get(name)?.(failure),
    (submit) => interruptible(timeTasks((name) => runTask(submit, name), settings)),
  );
}

async function timeTasks(
  runTask: (name: string) => Promise<void>,
  { tasks, inFlight }: Settings,
): Promise<Figures> {
  await parallel(Math.ceil(tasks * warmUpShare), inFlight, (index) => runTask(`warm-up-${index}`));
  const durationsMs: number[] = [];
  const beforeMs = machineCpuMs();
  const seconds = await parallel(tasks, inFlight, async (index) => {
    const startMs = performance.now();
    await runTask(`short-${index}`);
    durationsMs.push(performance.now() - startMs);
  });
  const usedMs = machineCpuMs() - beforeMs;
  return {
    perSecond: tasks / seconds,
    cpuMs: usedMs / tasks,
    busyCores: usedMs / 1000 / seconds,
    medianSeconds: percentile(durationsMs, 0.5) / 1000,
  };
}

function machineCpuMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
}
