/**
 * Records how much a queue has borrowed beyond its guarantee, as an exponentially weighted average with a
 * half-life. Pure functions.
 *
 * The record holds the average at one time, and the amount that has been on loan ever since. The average at any
 * later time follows from these two, so the record changes only when the borrowed amount does.
 */
import { humanDuration } from '../../../lib/duration.ts';
import { timestamp } from '../../meta/object-meta.ts';
import { formatAmount, type ResourceAmounts, resourceAmounts, resourceList } from '../../meta/quantity.ts';
import type { Queue } from './queue.ts';

export type Borrowing = NonNullable<Queue['status']['borrowing']>;

/** Averages below this fraction of a unit are dropped, so that the record forgets unused resources. */
const negligible = 1e-9;

/** Returns the average at `nowMs`. It has fractions, in the units of `ResourceAmounts`. */
export function averageBorrowed(borrowing: Borrowing | undefined, nowMs: number): ResourceAmounts {
  if (!borrowing) return {};
  const { average, current, since, halfLifeSeconds } = borrowing;
  const halfLives = Math.max(0, nowMs - Date.parse(since)) / 1000 / halfLifeSeconds;
  return averageAfter(average, resourceAmounts(current), halfLives);
}

/** Returns what an average becomes if `current` is borrowed for a number of half-lives. */
export function averageAfter(
  average: ResourceAmounts,
  current: ResourceAmounts,
  halfLives: number,
): ResourceAmounts {
  const kept = 2 ** -halfLives;
  const result: ResourceAmounts = {};
  for (const [name, amount] of Object.entries(average)) result[name] = amount * kept;
  for (const [name, amount] of Object.entries(current))
    result[name] = (result[name] ?? 0) + amount * (1 - kept);
  return Object.fromEntries(Object.entries(result).filter(([, amount]) => amount > negligible));
}

/** Returns the record of a queue that now borrows `borrowed`. Returns `before` if nothing has changed. */
export function withBorrowed(
  before: Borrowing | undefined,
  borrowed: ResourceAmounts,
  { halfLifeSeconds, nowMs }: { halfLifeSeconds: number; nowMs: number },
): Borrowing {
  const current = resourceList(borrowed);
  const names = Object.keys({ ...current, ...before?.current });
  const isSame = names.every((name) => current[name] === before?.current[name]);
  if (isSame && before?.halfLifeSeconds === halfLifeSeconds) return before;
  const since = timestamp(nowMs);
  return { current, since, average: averageBorrowed(before, Date.parse(since)), halfLifeSeconds };
}

/** Returns a text such as `cpu 3.25, memory 2048Mi (half-life 24h)`. */
export function borrowingText(borrowing: Borrowing, nowMs: number): string {
  const amounts = Object.entries(averageBorrowed(borrowing, nowMs))
    .map(([name, amount]) => [name, roundedAmount(name, amount)])
    .filter(([, amount]) => amount !== '0')
    .map((pair) => pair.join(' '));
  return `${amounts.join(', ') || 'nothing'} (half-life ${humanDuration(borrowing.halfLifeSeconds * 1000)})`;
}

const mebibyte = 2 ** 20;

function roundedAmount(name: string, amount: number): string {
  if (name !== 'cpu' && amount >= mebibyte)
    return formatAmount(name, Math.round(amount / mebibyte) * mebibyte);
  return String(Number((name === 'cpu' ? amount / 1000 : amount).toFixed(2)));
}
