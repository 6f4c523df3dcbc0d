/** The helper of the maintenance task. It maintains the index and the copies of the data, and reports the store's health. */
import { existsSync, writeFileSync } from 'node:fs';
import { CopyKeeper } from './copy-keeper.ts';
import { dataProblem } from './data-health.ts';
import type { Etcd } from './etcd.ts';
import { listExports, nextExportMs, readExport, writeExport } from './exports.ts';
import { convert, initialize, isConverted, isInitialized } from './index-content.ts';
import { repeat } from './repeat.ts';
import { degraded, serve } from './status-server.ts';
import { Store, withQuorum } from './store.ts';

const store = new Store(process.env);
const members = store.members.map((member) => store.etcdOf(member));
const volume = '/data';
/** Names an export of an earlier template, until maintain.sh has loaded it. */
const legacyRequest = `${volume}/to-load`;
const overdueMs = 1_800_000;
const wanted = { servers: Number(process.env['SERVERS']), copies: Number(process.env['COPIES']) };
const keeper = new CopyKeeper(store, `${volume}/sealed.json`, wanted);

/** Why the index is not known to be initialized. */
let obstacle: Error | undefined = new Error('the task is starting');
const reports: Partial<Record<'data' | 'conversion' | 'export', string | undefined>> = {};

async function reachIndex(): Promise<Etcd> {
  const etcd = await withQuorum(members);
  if (!etcd) throw new Error(`no member of job ${store.name}-index has a quorum`);
  return etcd;
}

/** A new store has no export. After a restore, or the loss of all three members, the index starts from the newest. */
async function initializeIndex(etcd: Etcd): Promise<void> {
  const newest = listExports(volume).at(-1);
  obstacle = new Error(newest ? `loading ${newest.path} into the empty index` : 'initializing the index');
  console.error(obstacle.message);
  if (newest?.isLegacy) writeFileSync(legacyRequest, newest.path, { flush: true });
  await initialize(etcd, store.cipher, newest && !newest.isLegacy ? readExport(newest.path) : undefined);
}

async function exportIndex(): Promise<string> {
  try {
    const etcd = await reachIndex();
    // The export would replace the one that is being loaded.
    if (existsSync(legacyRequest) || !(await isInitialized(etcd)))
      throw new Error('the index is being loaded');
    const path = await writeExport(etcd, volume, Date.now());
    reports.export = undefined;
    return path;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const fullVolume = `claim index-${store.name}-maintenance-0 is full; ${store.raise('indexSize')}`;
    reports.export = degraded(
      'ExportFailed',
      `the index was not exported: ${code === 'ENOSPC' ? fullVolume : message}`,
    );
    throw error;
  }
}

let lastExport: Promise<unknown> = Promise.resolve();
function queueExport(): Promise<string> {
  const queued = lastExport.then(exportIndex);
  lastExport = queued.catch(() => {});
  return queued;
}

/** Returns how long ago the next export became due. */
function exportDelayMs(): number {
  const newest = listExports(volume).at(-1);
  return newest ? Date.now() - nextExportMs(newest) : 0;
}

async function maintainIndex(): Promise<undefined> {
  const etcd = await reachIndex();
  if (!(await isInitialized(etcd))) await initializeIndex(etcd);
  obstacle = existsSync(legacyRequest)
    ? new Error(`loading the export that ${legacyRequest} names`)
    : undefined;
  if (obstacle) return;
  if (!(await isConverted(etcd, store.cipher))) {
    reports.conversion = degraded('ChangingProtection', 'the entries of the index are being rewritten');
    if (await store.haveAllMembersSwitched()) {
      await convert(etcd, store.cipher);
      // The last export has the values in their earlier form.
      await queueExport();
      reports.conversion = undefined;
    }
  } else reports.conversion = undefined;
  if (reports.export || exportDelayMs() >= 0) await queueExport();
}

function readiness(): string {
  if (obstacle) throw obstacle;
  const overdue = degraded('ExportOverdue', 'the hourly export of the index is more than 30 minutes late');
  return (
    reports.data ?? reports.conversion ?? reports.export ?? (exportDelayMs() > overdueMs ? overdue : 'ok')
  );
}

serve({ '/ready': readiness, '/export': queueExport, '/next-command': () => keeper.nextCommand() });

void repeat(5000, maintainIndex);
let lastProblem: string | undefined;
await repeat(5000, async () => {
  const problem = await dataProblem(store, wanted.copies);
  // A single failure is normal while a server restarts.
  reports.data = lastProblem && problem;
  lastProblem = problem;
});
