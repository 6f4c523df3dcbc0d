/**
 * Defines how the metrics history is laid out in the store, and reads that history. The last 6 hours are
 * stored at a resolution of one minute. The last 24 hours are stored at a resolution of ten minutes.
 */
import { isTrafficScope, type MeasurementScope } from '../../kinds/history/measurements.ts';
import type { Store } from '../../store/store.ts';
import { measurementPrefix } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { keyTime } from './journal.ts';
import { type Block, decodeBlock, type Measured } from './measured-block.ts';

/**
 * One of the time resolutions at which the metrics history is stored. Samples are stored in blocks, and
 * `blockMs` is the time span that one block covers.
 */
export interface Level {
  name: string;
  stepMs: number;
  blockMs: number;
  keptSeconds: number;
}

const minuteMs = 60_000;
export const fine: Level = { name: 'fine', stepMs: minuteMs, blockMs: 10 * minuteMs, keptSeconds: 6 * 3600 };
export const coarse: Level = {
  name: 'coarse',
  stepMs: 10 * minuteMs,
  blockMs: 60 * minuteMs,
  keptSeconds: 24 * 3600,
};

export function startOf({ blockMs }: Level, atMs: number): number {
  return Math.floor(atMs / blockMs) * blockMs;
}

/**
 * Returns the scope whose blocks hold the series of `of`, and the prefix of their keys. Traffic shares the blocks of
 * the namespaces, so that it needs no writes of its own.
 */
export function storageOf(of: MeasurementScope): { scope: MeasurementScope; prefix: string } {
  return isTrafficScope(of) ? { scope: 'namespace', prefix: `${of}:` } : { scope: of, prefix: '' };
}

export function thingPrefix({ name }: Level, thing: MeasurementScope): string {
  return `${measurementPrefix}${name}/${thing}/`;
}

export function blockPrefix(level: Level, thing: MeasurementScope, atMs: number): string {
  return `${thingPrefix(level, thing)}${keyTime(startOf(level, atMs))}/`;
}

export interface Period {
  fromMs: number;
  toMs: number;
}

interface Query extends Period {
  isWanted: (key: string) => boolean;
  /**
   * Excludes all samples before this time. An aggregated sample is also excluded if its interval starts
   * before this time and ends after it.
   */
  notBeforeMs?: number;
}

/**
 * Reads the metrics history for a time range. Returns one-minute samples as far back as they exist, and
 * ten-minute samples for the earlier part of the range.
 */
export async function readMeasured(
  store: Store,
  thing: MeasurementScope,
  { fromMs, toMs, isWanted, notBeforeMs = 0 }: Query,
): Promise<Block> {
  const minutes = await readLevel(store, fine, thing, {
    fromMs: Math.max(fromMs, notBeforeMs),
    toMs,
    isWanted,
  });
  const stepsFromMs = Math.max(fromMs, Math.ceil(notBeforeMs / coarse.stepMs) * coarse.stepMs);
  const untilMs = Math.min(toMs, (minutes.times[0] ?? Number.POSITIVE_INFINITY) - 1);
  const steps = await readLevel(store, coarse, thing, { fromMs: stepsFromMs, toMs: untilMs, isWanted });
  const { times, objects } = joined([steps, minutes]);
  // Omit objects that have no samples at or after `notBeforeMs`. The result must reveal nothing from before
  // that time, not even the name of an object.
  if (notBeforeMs > 0)
    for (const [key, columns] of objects)
      if (Object.values(columns).every((column) => column.every((value) => value === null)))
        objects.delete(key);
  return { times, objects };
}

export async function readLevel(
  store: Store,
  level: Level,
  thing: MeasurementScope,
  { fromMs, toMs, isWanted }: Period & { isWanted?: (key: string) => boolean },
): Promise<Block> {
  const blocks: Block[] = [];
  const prefix = thingPrefix(level, thing);
  const after = `${prefix}${keyTime(startOf(level, fromMs))}`;
  for await (const { key, value } of scanPrefix(store, prefix, { after })) {
    if (key > `${prefix}${keyTime(toMs)}/~`) break;
    blocks.push(await decodeBlock(value, isWanted));
  }
  return joined(blocks, { fromMs, toMs });
}

/**
 * Merges blocks of metric samples into one block, in chronological order. If several blocks have samples for
 * the same timestamp, those samples are combined.
 */
function joined(blocks: readonly Block[], period?: Period): Block {
  const { fromMs, toMs } = period ?? { fromMs: 0, toMs: Number.POSITIVE_INFINITY };
  const all = new Set(blocks.flatMap(({ times }) => times));
  const times = [...all].filter((time) => time >= fromMs && time <= toMs).sort((a, b) => a - b);
  const placeOf = new Map(times.map((time, at) => [time, at]));
  const objects: Block['objects'] = new Map();
  for (const block of blocks)
    for (const [key, columns] of block.objects) {
      const whole = objects.get(key) ?? {};
      objects.set(key, whole);
      for (const [measure, column] of Object.entries(columns) as [keyof Measured, (number | null)[]][]) {
        whole[measure] ??= times.map(() => null);
        for (const [at, value] of column.entries()) {
          const place = placeOf.get(block.times[at]!);
          if (place !== undefined) whole[measure][place] = value;
        }
      }
    }
  return { times, objects };
}
