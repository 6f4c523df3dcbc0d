/**
 * Generates seeded synthetic workloads for autoscaling simulations: services with a daily cycle, and batch
 * tasks that arrive individually or in bursts. Task sizes resemble a mixed cluster, with many small tasks and
 * few large ones.
 */
import { defaultScheduler } from '../../../api/kinds/names.ts';
import { Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { type Random, seededRandom } from '../../../lib/random.ts';
import type { SimTask } from '../trace.ts';

export interface LoadOptions {
  hours: number;
  /** The approximate average number of CPU cores that the generated load uses. */
  cores: number;
  seed: number;
}

export type Load = 'services by day' | 'batch work' | 'bursts' | 'mixed';

export const loads: Readonly<Record<Load, (options: LoadOptions) => SimTask[]>> = {
  'services by day': (options) => inOrder(services(options)),
  'batch work': (options) => inOrder(batch(options)),
  bursts: (options) => inOrder([...batch({ ...options, cores: options.cores / 2 }), ...bursts(options)]),
  mixed: (options) =>
    inOrder([
      ...services({ ...options, cores: options.cores / 2 }),
      ...batch({ ...options, cores: options.cores / 3 }),
      ...bursts({ ...options, cores: options.cores / 2 }),
    ]),
};

/**
 * The simulated task sizes. Each entry is `[CPU cores, GiB of memory, percentage of tasks that have this
 * size]`.
 */
const sizes = [
  [0.5, 1, 30],
  [1, 4, 30],
  [2, 4, 20],
  [2, 8, 10],
  [4, 16, 8],
  [8, 16, 2],
] as const;
const meanCores = sizes.reduce((sum, [cores, , share]) => sum + (cores * share) / 100, 0);
const day = 86_400;
const stepSeconds = 300;

/**
 * Returns the simulated load at a time of day, as a fraction of the peak load. The result ranges from 1 at
 * noon (`seconds` = 0) to 1/3 at midnight.
 */
function ofDay(seconds: number): number {
  return 0.667 + 0.333 * Math.cos((2 * Math.PI * seconds) / day);
}

/**
 * Generates services whose replica counts vary with the time of day. When a service scales down, its newest
 * replica is removed first.
 */
function services({ hours, cores, seed }: LoadOptions): SimTask[] {
  const random = seededRandom(seed);
  const until = hours * 3600;
  const tasks: SimTask[] = [];
  let planned = 0;
  for (let service = 0; planned < cores; service++) {
    const size = sizeBy(random);
    const most = 2 + Math.floor(random.next() * 18);
    const shift = random.next() * 7200;
    planned += most * size[0] * 0.667;
    const running: number[] = [];
    const end = (at: number): void => {
      const arrival = running.pop()!;
      const name = `service-${service}-${tasks.length}`;
      tasks.push(
        taskOf(name, { size, arrival, duration: at - arrival, isService: true, job: `service-${service}` }),
      );
    };
    for (let at = 0; at < until; at += stepSeconds) {
      const wanted = Math.max(1, Math.round(most * ofDay(at + shift)));
      while (running.length < wanted) running.push(at + (at === 0 ? 0 : random.next() * stepSeconds));
      while (running.length > wanted) end(at + random.next() * stepSeconds);
    }
    while (running.length > 0) end(until + day);
  }
  return tasks;
}

/**
 * Generates batch tasks that arrive at random, more often by day than by night, and mostly run for a few
 * minutes.
 */
function batch({ hours, cores, seed }: LoadOptions): SimTask[] {
  const random = seededRandom(seed + 1);
  const tasks: SimTask[] = [];
  const perSecond = cores / 0.667 / meanCores / meanDuration;
  for (let at = 0; at < hours * 3600; at += -Math.log(1 - random.next()) / perSecond) {
    if (random.next() > ofDay(at)) continue;
    const asked = { size: sizeBy(random), arrival: at, duration: durationBy(random), isService: false };
    tasks.push(taskOf(`batch-${tasks.length}`, asked));
  }
  return tasks;
}

/**
 * Generates bursts of batch tasks, about one burst every two hours. Each burst is one job. Its tasks arrive
 * at the same time, have similar durations, and request `cores` CPUs in total.
 */
function bursts({ hours, cores, seed }: LoadOptions): SimTask[] {
  const random = seededRandom(seed + 2);
  const tasks: SimTask[] = [];
  for (let at = 3600 * random.next(); at < hours * 3600; at += 3600 * (1 + 2 * random.next())) {
    const size = sizeBy(random);
    const duration = durationBy(random);
    const count = Math.ceil(cores / size[0]);
    const shared = { size, arrival: at, isService: false, job: `burst-of-${tasks.length}` };
    for (let one = 0; one < count; one++)
      tasks.push(
        taskOf(`burst-${tasks.length}`, { ...shared, duration: duration * (0.8 + 0.4 * random.next()) }),
      );
  }
  return tasks;
}

const medianDuration = 300;
const spread = 1;
const meanDuration = medianDuration * Math.exp(spread ** 2 / 2);

/** Draws a task duration in seconds from a log-normal distribution. */
function durationBy(random: Random): number {
  const normal = Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next());
  return Math.max(10, medianDuration * Math.exp(spread * normal));
}

type Size = (typeof sizes)[number];

function sizeBy(random: Random): Size {
  let left = random.next() * 100;
  return sizes.find(([, , share]) => (left -= share) < 0) ?? sizes[0];
}

interface SyntheticTask {
  size: Size;
  arrival: number;
  duration: number;
  isService: boolean;
  job?: string;
}

function taskOf(
  name: string,
  { size: [cpu, memory], arrival, duration, isService, job }: SyntheticTask,
): SimTask {
  return {
    arrival,
    duration,
    task: {
      apiVersion: Task.apiVersion,
      kind: Task.kind,
      metadata: { namespace: 'default', name, uid: name, creationTimestamp: timestamp(arrival * 1000) },
      spec: {
        terminationGracePeriodSeconds: 30,
        schedulerName: defaultScheduler,
        restartPolicy: isService ? 'Always' : 'Never',
        priority: isService ? 200_000 : 100_000,
        ...(job === undefined ? {} : { job }),
        containers: [{ name: 'main', resources: { requests: { cpu: `${cpu}`, memory: `${memory}Gi` } } }],
      },
      status: { phase: 'Pending' },
    },
  };
}

function inOrder(tasks: SimTask[]): SimTask[] {
  return tasks.sort((left, right) => left.arrival - right.arrival);
}
