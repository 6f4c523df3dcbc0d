/**
 * Decides whether a task's usage has changed enough to update its status. Every update is a write to the API
 * server, so a steady task should cause none. Pure functions.
 */
import type { TaskStatus } from '../../api/kinds/tasks/task.ts';
import { type ResourceList, resourceAmounts } from '../../api/meta/quantity.ts';

type Usage = NonNullable<TaskStatus['usage']>;
type Percentiles = Pick<Usage, 'p50' | 'p95' | 'peak'>;

/**
 * The thresholds at which the agent reports a change in a task's resource usage. It reports a change of 25%
 * if the last report is at least one minute old, and a change of 10% if it is at least five minutes old. It
 * never reports changes smaller than the absolute amounts in `floors`.
 */
const rules = [
  { afterMs: 60_000, share: 0.25 },
  { afterMs: 300_000, share: 0.1 },
];
const floors: Record<string, number> = { cpu: 10, memory: 8 * 1024 ** 2 };

/**
 * Reports whether to write the new usage to the task's status. `isLast` means that the task has terminated
 * and this is its final report.
 */
export function shouldReportUsage(known: Usage | undefined, next: Usage, isLast = false): boolean {
  if (!known) return true;
  const ageMs = Date.parse(next.time) - Date.parse(known.time);
  const rule = rules.filter(({ afterMs }) => isLast || ageMs >= afterMs).at(-1);
  if (!rule) return false;
  const isChanged = (before: Percentiles, now: Percentiles): boolean =>
    (['p50', 'p95', 'peak'] as const).some((which) =>
      differsSignificantly(before[which], now[which], rule.share),
    );
  const containers = next.containers ?? [];
  return (
    isChanged(known, next) ||
    containers.length !== (known.containers ?? []).length ||
    containers.some((container) => {
      const before = known.containers?.find(({ name }) => name === container.name);
      return !before || isChanged(before, container);
    })
  );
}

function differsSignificantly(before: ResourceList, now: ResourceList, share: number): boolean {
  const [known, next] = [resourceAmounts(before), resourceAmounts(now)];
  return Object.entries(floors).some(([name, floor]) => {
    const change = Math.abs((next[name] ?? 0) - (known[name] ?? 0));
    return change >= floor && change > share * (known[name] ?? 0);
  });
}
