/**
 * Converts a Service's canary traffic annotation to HAProxy server weights. The annotation specifies the
 * percentage of traffic that canary tasks get until their rollout is promoted. Pure functions.
 *
 * In this example, tasks 0 and 1 of the job `web` together get 5% of the traffic, even if they are recreated:
 *
 *   gantry.dev/canary-traffic: web:0-1=5
 *
 * A staged release lists its tasks instead, because the ReplicaSets of a Deployment use the same indexes:
 *
 *   gantry.dev/canary-traffic: web-0-1+web-1-1=5
 */
import type { Service } from '../../api/kinds/resources.ts';
import type { Server } from './routes.ts';

export const canaryTrafficAnnotation = 'gantry.dev/canary-traffic';

export type CanaryShare = IndexShare | { names: ReadonlySet<string>; percent: number };

interface IndexShare {
  /** The name prefix of the canary tasks. */
  tasks: string;
  first: number;
  last: number;
  percent: number;
}

export function shareText(share: CanaryShare): string {
  const tasks =
    'names' in share ? [...share.names].sort().join('+') : `${share.tasks}:${share.first}-${share.last}`;
  return `${tasks}=${share.percent}`;
}

/** Parses the Service's canary traffic annotation. Malformed entries are ignored. */
export function canarySharesOf({ metadata }: Service): CanaryShare[] {
  const texts = metadata.annotations?.[canaryTrafficAnnotation]?.split(',') ?? [];
  return texts.flatMap((text): CanaryShare[] => {
    const [, names, share] = /^([a-z0-9.+-]+-\d+)=(100|\d{1,2})$/.exec(text) ?? [];
    if (names) return [{ names: new Set(names.split('+')), percent: Number(share) }];
    const [, tasks, ...numbers] = /^([a-z0-9.-]+):(\d{1,6})-(\d{1,6})=(\d{1,3})$/.exec(text) ?? [];
    const [first = 0, last = 0, percent = 0] = numbers.map(Number);
    return tasks === undefined || percent > 100 ? [] : [{ tasks, first, last, percent }];
  });
}

/** The highest server weight that HAProxy accepts. */
const maxWeight = 256;

/**
 * Assigns weights to a backend's servers, and returns the weighted servers. Each group of canary servers gets
 * its configured percentage of the traffic, and the other servers share the remainder. If all or none of the
 * servers are canaries, traffic is split evenly.
 */
export function weighted(
  servers: ReadonlyMap<string, Server>,
  shares: readonly CanaryShare[],
): ReadonlyMap<string, Server> {
  if (shares.length === 0) return servers;
  const groups = [...shares, undefined].map((share) => ({
    percent: share?.percent ?? 0,
    names: [...servers.keys()].filter(
      (name) =>
        shares.find((each) => ('names' in each ? each.names.has(name) : isInCanaryRange(name, each))) ===
        share,
    ),
  }));
  const others = groups.at(-1)!;
  if (others.names.length === 0 || others.names.length === servers.size) return servers;
  const canaries = groups.filter((group) => group !== others && group.names.length > 0);
  others.percent = Math.max(0, 100 - canaries.reduce((sum, { percent }) => sum + percent, 0));
  const all = [...canaries, others];
  const scale = maxWeight / Math.max(...all.map(({ percent, names }) => percent / names.length));
  const weights = new Map(
    all.flatMap(({ percent, names }) => {
      const whole = Math.round(percent * scale);
      // `names` lists the HAProxy servers, one per task, that together get `percent` of the traffic. Split
      // their total weight evenly. Weights are integers, so the first servers get the remainder: 10 over 4
      // servers gives 3, 3, 2, 2. If there are more servers than units of weight, some get 0.
      return names.map((name, index): [string, number] => [
        name,
        Math.min(maxWeight, Math.floor(whole / names.length) + (index < whole % names.length ? 1 : 0)),
      ]);
    }),
  );
  return new Map([...servers].map(([name, server]) => [name, { ...server, weight: weights.get(name) ?? 1 }]));
}

/**
 * Returns whether the index in the task's name is within the range of canary indexes. A task name looks like
 * `web-0-3`, or like `web-0` if the job's tasks have stable names. Both examples have index 0.
 */
function isInCanaryRange(name: string, { tasks, first, last }: IndexShare): boolean {
  if (!name.startsWith(`${tasks}-`)) return false;
  const [, index] = /^(\d+)(?:-\d+)?$/.exec(name.slice(tasks.length + 1)) ?? [];
  return index !== undefined && Number(index) >= first && Number(index) <= last;
}
