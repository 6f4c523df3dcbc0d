// @module-tag ci
/** Checks R14 for every kind that an editor may write: ten times the input takes about ten times the work. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, type TestContext } from 'vitest';
import { root } from '../structure/source-tree.ts';
import { bundleWorker } from './bundle.ts';
import type { Report } from './inputs.ts';
import { editorKinds, titleOf } from './kinds.ts';

const routeEntries = 'a route claims each host name at each parent, and has at most 32 parents';
/** Code whose work may grow faster, with the limit that bounds it. */
const bounded: Record<string, string> = {
  'api/kinds/jobs/dependencies.ts unmetDependencies': 'the search from each job ends after 200 jobs',
  'api/kinds/tasks/task-volume-mounts.ts validateMount': 'a task has at most 100 volumes',
  'api/kinds/networking/host-claims.ts routeClaim': routeEntries,
  'api/kinds/networking/host-claims.ts routeClaims': routeEntries,
  'api/server/admission/host-claims.ts compare': routeEntries,
  'api/server/writes/namespace-totals.ts NamespaceTotals': 'it scans the writes in flight, which are limited',
};

let directory: string;
let worker: ChildProcess | undefined;
const reports: Report[] = [];

beforeAll(async () => {
  const cache = join(root, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  directory = await mkdtemp(join(cache, 'growth-'));
  await bundleWorker(join(directory, 'worker.cjs'));
});

afterAll(async () => {
  await stopWorker();
  await rm(directory, { recursive: true });
});

async function stopWorker(): Promise<void> {
  const stopped = worker;
  worker = undefined;
  if (stopped?.kill('SIGKILL')) await once(stopped, 'exit');
}

async function reportOn(title: string): Promise<Report> {
  worker ??= fork(join(directory, 'worker.cjs'), {
    execArgv: ['--max-semi-space-size=64'],
    stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
  });
  let stderr = '';
  worker.stderr!.removeAllListeners('data').on('data', (text) => {
    stderr += text;
  });
  worker.send(title);
  const done = new AbortController();
  const [{ report, error }] = await Promise.race([
    once(worker, 'message', { signal: done.signal }),
    once(worker, 'close', { signal: done.signal }).then(() => [{ error: `the worker ended: ${stderr}` }]),
  ]);
  done.abort();
  if (error) throw new Error(error);
  return report;
}

async function expectLinearWork(title: string, { onTestFailed }: TestContext): Promise<void> {
  onTestFailed(stopWorker);
  const report = await reportOn(title);
  reports.push(report);
  expect(report.findings.filter(({ place }) => !bounded[place])).toEqual([]);
}

/** These kinds take long, or share most of their code with another kind. */
const slowKinds = /Workflow|CronJob|StatefulSet|DaemonSet|ReplicationController|(GRPC|TLS|TCP)Route/;

for (const title of editorKinds.map(titleOf))
  it(`the work is linear for ${title}`, slowKinds.test(title) ? { tags: ['release'] } : {}, (context) =>
    expectLinearWork(title, context),
  );

it('most generated lists are valid, and so reach the controllers', () => {
  const stored = reports.flatMap((report) => Object.keys(report.stored));
  const refused = reports.flatMap((report) => report.refused);
  expect(stored.length, `refused: ${refused.join(', ')}`).toBeGreaterThan(2 * refused.length);
});
