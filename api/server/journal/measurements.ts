/**
 * Records one day of metrics history in the store. The most recent hours have one sample per minute, and the
 * whole day has ten-minute aggregates.
 *
 * Every API server runs this loop. In each minute, the first server to run takes the sample and the others
 * skip it. Each sample is written to the store when it is taken, so a restart loses at most one minute.
 */

import { Loop } from '../../../lib/loop.ts';
import { type MeasurementScope, usageScopes } from '../../kinds/history/measurements.ts';
import { names } from '../../kinds/names.ts';
import { smallClusterNodes } from '../../kinds/nodes/agent-spread.ts';
import type { Backend } from '../call.ts';
import { measurementPrefix, progressKey } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { Expiry } from '../transactions/expiry.ts';
import type { WriteStore } from '../transactions/transaction-batcher.ts';
import {
  type Block,
  decodeBlock,
  downsample,
  encodeBlock,
  type Measured,
  type Sample,
  withSample,
} from './measured-block.ts';
import {
  blockPrefix,
  coarse,
  fine,
  type Level,
  readLevel,
  startOf,
  thingPrefix,
} from './read-measurements.ts';
import { takeSample } from './take-sample.ts';

const minuteMs = 60_000;
const claimSeconds = 3600;
/**
 * The maximum number of objects whose metrics go into one value in the store. This limits the value's size to
 * a few hundred kilobytes.
 */
const maxObjectsPerValue = 4_000;
/**
 * The maximum stored size of the metrics history for each object type (such as node or job) and resolution.
 * The limits add up to 64 MiB.
 */
const mostBytes = (thing: MeasurementScope): number => (thing === 'task' ? 17 : 3) << 20;
/**
 * Each API server delays its metric samples by a random time of at most this long. Servers that started
 * together then do not all sample at once.
 */
const spreadMs = 10_000;

type Parts = Pick<Backend, 'cache' | 'summaries' | 'nodeClient' | 'clock' | 'random' | 'logger' | 'store'>;

export class MeasurementRecorder {
  readonly #parts: Parts;
  readonly #expiry: Expiry;
  readonly #writes: WriteStore;
  readonly #loop: Loop;
  readonly #offsetMs: number;

  constructor(parts: Parts) {
    this.#parts = parts;
    const { clock, logger, random, store } = parts;
    this.#expiry = new Expiry(store, clock);
    this.#writes = this.#expiry.over(store);
    this.#offsetMs = random.next() * spreadMs;
    this.#loop = new Loop({
      name: 'measurements',
      intervalMs: minuteMs,
      clock,
      logger,
      step: async () => {
        // Take no measurement in the loop's first iteration, because the API server's caches are still busy
        // right after startup.
        if (this.#loop.turns > 0) await this.measure();
        const nextMs = (Math.floor(clock.now() / minuteMs) + 1) * minuteMs + this.#offsetMs;
        return nextMs - clock.now();
      },
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Takes a sample for the metrics history and stores it. Does nothing if this or another API server has
   * already stored a sample in the current minute.
   */
  async measure(): Promise<void> {
    const nowMs = this.#parts.clock.now();
    const [before] = await this.#partsOf(fine, 'cluster', nowMs);
    const lastMs = before?.block.times.at(-1) ?? 0;
    if (Math.floor(lastMs / minuteMs) >= Math.floor(nowMs / minuteMs)) return;
    if (this.#parts.cache.kind(names.Node).size > smallClusterNodes && !(await this.#claim(nowMs))) return;
    const sample = await takeSample(this.#parts);
    for (const thing of usageScopes) {
      const isFirst = await this.#append(fine, thing, nowMs, sample.get(thing) ?? new Map());
      if (!isFirst) return;
    }
    if (!before) await this.#keepSteps(nowMs);
  }

  /** Asking thousands of agents takes many seconds, in which the other API servers must not begin the same sample. */
  async #claim(nowMs: number): Promise<boolean> {
    const key = `${measurementPrefix}claims/${Math.floor(nowMs / minuteMs)}`;
    const [value, leaseId] = [Buffer.alloc(0), await this.#expiry.lease(claimSeconds)];
    const { succeeded } = await this.#writes.transact({
      compares: [{ key, modRevision: 0 }],
      operations: [
        { type: 'put', key, value, leaseId },
        { type: 'put', key: progressKey, value },
      ],
    });
    return succeeded;
  }

  /**
   * Aggregates the stored one-minute samples of completed periods into ten-minute samples. This also catches
   * up on earlier periods that no API server has aggregated yet.
   */
  async #keepSteps(nowMs: number): Promise<void> {
    const { store } = this.#parts;
    const startMs = startOf(fine, nowMs);
    for (const thing of usageScopes) {
      const known = { fromMs: startMs - fine.keptSeconds * 1000, toMs: startMs, isWanted: () => false };
      const fromMs = ((await readLevel(store, coarse, thing, known)).times.at(-1) ?? 0) + 1;
      const minutes = await readLevel(store, fine, thing, { fromMs, toMs: startMs - 1 });
      const steps = downsample(minutes, coarse.stepMs);
      for (const [at, timeMs] of steps.times.entries())
        await this.#append(coarse, thing, timeMs, sampleAt(steps, at));
      if (startMs !== startOf(coarse, nowMs)) continue;
      for (const level of [fine, coarse])
        await removeOldest(store, thingPrefix(level, thing), mostBytes(thing));
    }
  }

  /**
   * Appends a metrics sample to the stored history, which is organized in blocks of samples. Returns false if
   * the write conflicts with another API server's write to the same block.
   */
  async #append(level: Level, thing: MeasurementScope, atMs: number, sample: Sample): Promise<boolean> {
    const stored = await this.#partsOf(level, thing, atMs);
    const known = new Set(stored.flatMap(({ block }) => [...block.objects.keys()]));
    const added = [...sample].filter(([key]) => !known.has(key));
    for (let part = 0; part === 0 || part < stored.length || added.length > 0; part++) {
      const { block, modRevision } = stored[part] ?? { block: emptyBlock, modRevision: 0 };
      const own = [...block.objects.keys()].flatMap((key): [string, Measured][] => {
        const measured = sample.get(key);
        return measured ? [[key, measured]] : [];
      });
      const freeSlots = Math.max(0, maxObjectsPerValue - block.objects.size);
      const next = withSample(block, atMs, new Map([...own, ...added.splice(0, freeSlots)]));
      const key = `${blockPrefix(level, thing, atMs)}${String(part).padStart(3, '0')}`;
      const leaseId = await this.#expiry.lease(level.keptSeconds + level.blockMs / 1000);
      const { succeeded } = await this.#writes.transact({
        compares: [{ key, modRevision }],
        operations: [
          { type: 'put', key, value: await encodeBlock(next), leaseId },
          { type: 'put', key: progressKey, value: Buffer.alloc(0) },
        ],
      });
      if (!succeeded) return false;
    }
    return true;
  }

  async #partsOf(
    level: Level,
    thing: MeasurementScope,
    atMs: number,
  ): Promise<{ block: Block; modRevision: number }[]> {
    const { items } = await this.#parts.store.list(blockPrefix(level, thing, atMs));
    return Promise.all(
      items.map(async ({ value, modRevision }) => ({ block: await decodeBlock(value), modRevision })),
    );
  }
}

/**
 * Deletes the oldest blocks of metric samples under `prefix`, until the remaining blocks fit in `maxBytes`.
 * The store keys of the blocks sort in chronological order.
 */
async function removeOldest(store: Parts['store'], prefix: string, maxBytes: number): Promise<void> {
  const sizes: { key: string; bytes: number }[] = [];
  for await (const { key, value } of scanPrefix(store, prefix)) sizes.push({ key, bytes: value.length });
  let bytes = sizes.reduce((sum, each) => sum + each.bytes, 0);
  for (const each of sizes) {
    if (bytes <= maxBytes) return;
    await store.transact({ compares: [], operations: [{ type: 'delete', key: each.key }] });
    bytes -= each.bytes;
  }
}

const emptyBlock: Block = { times: [], objects: new Map() };

function sampleAt({ objects }: Block, at: number): Sample {
  const sample = new Map<string, Measured>();
  for (const [key, columns] of objects) {
    const values = Object.entries(columns).flatMap(([measure, column]) => {
      const value = column[at];
      return typeof value === 'number' ? [[measure, value]] : [];
    });
    if (values.length > 0) sample.set(key, Object.fromEntries(values));
  }
  return sample;
}
