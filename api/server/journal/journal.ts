/**
 * The journal of the cluster: what happened, for weeks, in bundles beside the registry. Each API server writes down what was
 * written through it; what it has not stored yet when it dies is lost, a few seconds' worth.
 *
 * This room: what is remembered of the cluster's life, and who may read it.
 */
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { deflateRawSync, inflateRaw } from 'node:zlib';
import type { JournalEntry } from '../../kinds/journal-entry.ts';
import type { Clock } from '../../meta/clock.ts';
import { InFlightLimit } from '../../meta/in-flight-limit.ts';
import type { Logger } from '../../meta/logger.ts';
import { Loop } from '../../meta/loop.ts';
import type { Store } from '../../store/store.ts';
import { allUnder } from '../objects/all-under.ts';
import { journalPrefix, progressKey } from '../objects/keys.ts';
import type { Expiry } from '../transactions/expiry.ts';
import type { WriteStore } from '../transactions/transaction-batcher.ts';
import type { WriteObserver } from '../writes/object-store.ts';
import { rememberedSeconds } from '../writes/versions.ts';
import { journalEntry, type Write } from './journal-entries.ts';

export interface JournalParts {
  store: Store;
  writes: WriteStore;
  expiry: Expiry;
  clock: Clock;
  logger: Logger;
}

const writeEveryMs = 5_000;
/** While the store takes nothing, the oldest go. */
const mostWaiting = 100_000;
/** Some milliseconds to compress. */
const entriesAtOnce = 1_000;
const boundEveryMs = 3_600_000;
const usualBytes = 64 << 20;

export class Journal implements WriteObserver {
  readonly #parts: JournalParts;
  readonly #loops: readonly Loop[];
  /** Two writes at once would store the same entries. */
  readonly #turns = new InFlightLimit(1);
  #waiting: JournalEntry[] = [];

  constructor(parts: JournalParts) {
    this.#parts = parts;
    const { clock, logger, store } = parts;
    this.#loops = [
      new Loop({ name: 'journal', intervalMs: writeEveryMs, clock, logger, step: () => this.write() }),
      new Loop({
        name: 'old-journal',
        intervalMs: boundEveryMs,
        clock,
        logger,
        step: () => boundJournal(store),
      }),
    ];
  }

  start(): void {
    for (const loop of this.#loops) loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()));
    await this.write().catch(() => {});
  }

  /** Of a write that is stored. */
  note(write: Write): void {
    const { clock, logger } = this.#parts;
    try {
      const entry = journalEntry(write, clock.now());
      if (entry) this.#waiting.push(entry);
    } catch (error) {
      // What is written is written: whoever asked for it must not hear of this.
      logger.warn({ err: error, kind: write.kind.kind }, 'a write has no line in the journal');
    }
  }

  /** Stores what has been noted. */
  write(): Promise<void> {
    return this.#turns.run(() => this.#writeWaiting());
  }

  async #writeWaiting(): Promise<void> {
    const { writes, expiry } = this.#parts;
    this.#waiting = this.#waiting.slice(-mostWaiting);
    while (this.#waiting.length > 0) {
      const entries = this.#waiting.slice(0, entriesAtOnce);
      const value = bundleOf(entries);
      const key = `${journalPrefix}${keyTime(Date.parse(entries[0]!.time))}-${randomUUID()}`;
      const leaseId = await expiry.lease(rememberedSeconds);
      await writes.transact({
        compares: [],
        operations: [
          { type: 'put', key, value, leaseId },
          { type: 'put', key: progressKey, value: Buffer.alloc(0) },
        ],
      });
      this.#waiting = this.#waiting.slice(entries.length);
    }
  }
}

function bundleOf(entries: readonly JournalEntry[]): Buffer {
  return deflateRawSync(JSON.stringify(entries));
}

/** Bundles are in the order of their first entry. */
export const keyTime = (epochMs: number): string =>
  String(Math.max(0, Math.trunc(epochMs))).padStart(15, '0');

/** Longest time from the first to the last entry of a bundle; while the store is away, it grows. */
const longestBundleMs = 600_000;

/** What happened from one moment to another, in the order it was written down. */
export async function* readJournal(
  store: Store,
  { fromMs, toMs }: { fromMs: number; toMs: number },
): AsyncGenerator<JournalEntry> {
  const last = `${journalPrefix}${keyTime(toMs + 1000)}`;
  const after = `${journalPrefix}${keyTime(fromMs - longestBundleMs)}`;
  for await (const { key, value } of allUnder(store, journalPrefix, { after })) {
    if (key > last) return;
    for (const entry of JSON.parse((await promisify(inflateRaw)(value)).toString()) as JournalEntry[]) {
      const atMs = Date.parse(entry.time);
      if (atMs >= fromMs && atMs <= toMs) yield entry;
    }
  }
}

/** The oldest bundles go where there are more bytes than that; or what else is in the order of time under a prefix. */
export async function boundJournal(
  store: Store,
  mostBytes: number = usualBytes,
  prefix: string = journalPrefix,
): Promise<void> {
  const sizes: { key: string; bytes: number }[] = [];
  for await (const { key, value } of allUnder(store, prefix)) sizes.push({ key, bytes: value.length });
  let bytes = sizes.reduce((sum, each) => sum + each.bytes, 0);
  for (const each of sizes) {
    if (bytes <= mostBytes) return;
    await store.transact({ compares: [], operations: [{ type: 'delete', key: each.key }] });
    bytes -= each.bytes;
  }
}
