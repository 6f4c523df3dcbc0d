/**
 * Generates weeks of history journal entries in about a minute, using the production code, and measures their
 * size in the store.
 */
import { names } from '../../api/kinds/names.ts';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { boundJournal, Journal } from '../../api/server/journal/journal.ts';
import type { Write } from '../../api/server/journal/journal-entries.ts';
import { CachedObject } from '../../api/server/objects/cached-object.ts';
import { journalPrefix, versionPrefix } from '../../api/server/objects/keys.ts';
import { scanPrefix } from '../../api/server/objects/scan-prefix.ts';
import { Expiry } from '../../api/server/transactions/expiry.ts';
import { openStore } from '../../api/store/open-store.ts';
import type { Store } from '../../api/store/store.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';

export interface HistoryOptions {
  days: number;
  jobs: number;
  endsPerDay: number;
}

const dayMs = 86_400_000;
/**
 * The time span of one journal bundle. It must stay below ten minutes, which is how far back readers search
 * for a bundle.
 */
const bundleMs = 300_000;

/** Fills the journal with task terminations, spread evenly over `jobs` jobs and the last `days` days. */
export async function fillJournal(
  storeUrl: string,
  { days, jobs, endsPerDay }: HistoryOptions,
): Promise<void> {
  await onStore(storeUrl, async (store) => {
    const untilMs = systemClock.now();
    let nowMs = untilMs - days * dayMs;
    const clock = { ...systemClock, now: () => nowMs };
    const journal = new Journal({
      store,
      writes: store,
      clock,
      logger: silentLogger,
      expiry: new Expiry(store, systemClock),
    });
    for (let ended = 0; nowMs < untilMs; ended++) {
      journal.note(endOfTask(ended, ended % jobs, nowMs));
      nowMs += dayMs / endsPerDay;
      if (ended % Math.round((endsPerDay * bundleMs) / dayMs) === 0) await journal.write();
    }
    await journal.write();
    await boundJournal(store);
  });
}

const kind = builtinKinds.find(({ group, kind }) => group === names.Task.group && kind === names.Task.kind)!;

function endOfTask(serial: number, job: number, nowMs: number): Write {
  const name = `web-${job}-${serial}`;
  const task = {
    apiVersion: 'gantry.dev/v1',
    kind: names.Task.kind,
    metadata: { namespace: 'default', name, uid: crypto.randomUUID() },
    spec: {
      job: `web-${job}`,
      nodeName: `sim-${serial % 1000}`,
      containers: [{ name: 'main', resources: { requests: { cpu: '100m', memory: '128Mi' } } }],
    },
    status: { phase: 'Running', startTime: timestamp(nowMs - dayMs) },
  };
  const current = new CachedObject(`default/${name}`, serial + 1, Buffer.from(JSON.stringify(task)));
  return { kind, current, next: { ...task, status: { ...task.status, phase: 'Succeeded' } } } as Write;
}

export interface StoredHistory {
  journalBytes: number;
  /** The age of the oldest journal entry, in days. */
  journalDays: number;
  versions: number;
  versionBytes: number;
}

export function storedHistory(storeUrl: string): Promise<StoredHistory> {
  return onStore(storeUrl, async (store) => {
    const past = { journalBytes: 0, journalDays: 0, versions: 0, versionBytes: 0 };
    for await (const { key, value } of scanPrefix(store, journalPrefix)) {
      past.journalBytes += value.length;
      const fromMs = Number.parseInt(key.slice(journalPrefix.length), 10);
      past.journalDays = Math.max(past.journalDays, (systemClock.now() - fromMs) / dayMs);
    }
    for await (const { value } of scanPrefix(store, versionPrefix)) {
      past.versions++;
      past.versionBytes += value.length;
    }
    return past;
  });
}

async function onStore<T>(url: string, use: (store: Store) => Promise<T>): Promise<T> {
  const store = await openStore(url, { clock: systemClock, logger: silentLogger });
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}
