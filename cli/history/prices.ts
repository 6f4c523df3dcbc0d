/** The prices of `gantry usage --prices`, for a core-hour, a GiB-hour and a GPU-hour. */
import type { JournalEntry } from '../../api/kinds/history/journal-entry.ts';
import { UsageError } from '../../lib/usage-error.ts';

export type Prices = ReadonlyMap<string, number>;

export function parsePrices(text: string): Prices {
  const prices = new Map<string, number>();
  for (const entry of text.split(',')) {
    const [, resource, price] = /^(cpu|memory|gpu) *= *(\d{0,12}\.?\d{1,12})$/.exec(entry.trim()) ?? [];
    if (resource === undefined)
      throw new UsageError(
        `--prices: cannot read ${JSON.stringify(entry)}; expected a list such as cpu=0.03,memory=0.004,gpu=2, with decimal points and no currency`,
      );
    if (prices.has(resource)) throw new UsageError(`--prices: ${resource} is given more than once`);
    prices.set(resource, Number(price));
  }
  return prices;
}

/** Takes millicore-hours, byte-hours and GPU-hours. Throws UsageError if one has no price, which would hide its cost. */
export function costOf(
  { cpu, memory, gpus = 0 }: NonNullable<JournalEntry['reserved']>,
  prices: Prices,
): number {
  let cost = 0;
  for (const [resource, hours] of Object.entries({
    cpu: cpu / 1000,
    memory: memory / 1024 ** 3,
    gpu: gpus,
  })) {
    if (hours > 0 && !prices.has(resource))
      throw new UsageError(
        `--prices: tasks reserved ${resource}, which has no price; add ${resource}=PRICE, which may be 0`,
      );
    cost += hours * (prices.get(resource) ?? 0);
  }
  return cost;
}
