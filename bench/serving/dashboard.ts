/**
 * Benchmarks `gantry dashboard` in Chromium with 1,000 simulated nodes and 10,000 tasks: page load time,
 * bytes transferred, and the CPU that one viewer costs the cluster.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { Job, Task } from '../../api/kinds/resources.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { type LocalCluster, onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import { cpuSeconds, exactCpuSeconds } from '../kit/process-usage.ts';
import { percentile, type Table } from '../kit/table.ts';

const nodes = 1000;
const jobs = 100;
const tasksPerJob = 100;
const loads = 7;
/** How long to wait for the browser's startup work to finish. */
const settlingMs = 7000;
/** How long a page stays open. This is long enough for each of its queries to run at least once. */
const watchedMs = 60_000;
const changeMs = 5000;
const repeats = 15;

/** The pages to load, each with a browser expression that is true once the page is fully rendered. */
const pages = {
  Jobs: { path: 'jobs', isFilled: `document.querySelectorAll('main tr').length > ${jobs}` },
  Nodes: {
    path: 'nodes',
    isFilled: `document.querySelectorAll('a.square, [data-nodes="${nodes}"]').length > 0 && !document.querySelector('main').textContent.includes('…')`,
  },
  Cluster: {
    path: 'cluster',
    isFilled: `document.querySelector('main table') !== null && !document.querySelector('main').textContent.includes('…')`,
  },
  'One job': {
    path: 'jobs/default/many-1',
    isFilled: `document.querySelectorAll('.long tr').length > ${tasksPerJob} && !document.querySelector('main').textContent.includes('…')`,
  },
} as const;

/** Runs the benchmark. Arguments such as `Jobs Nodes` select pages; the default is all. */
export function run(names: string[]): Promise<Table> {
  const chosen = Object.entries(pages).filter(([name]) => names.length === 0 || names.includes(name));
  return onLocalCluster((cluster) => measure(cluster, chosen), ['--sim', String(nodes), '--nodes', '0']);
}

async function measure(
  { client, env, home }: LocalCluster,
  chosen: [name: string, page: Omit<PageTarget, 'address'>][],
): Promise<Table> {
  const apiServerPid = partsOf(home).parts['apiserver']?.pid;
  const program = resolve(import.meta.dirname, '../../dist/cli/main.js');
  const server = spawn(process.execPath, [program, 'dashboard'], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const browserServer = await chromium.launchServer({
    executablePath: '/usr/bin/chromium',
    args: ['--disable-background-networking', ...(process.getuid?.() === 0 ? ['--no-sandbox'] : [])],
  });
  const browser = await chromium.connect(browserServer.wsEndpoint());
  try {
    const address = await addressOf(server);
    // This also gives the dashboard server and the browser time to finish starting.
    await startTasks(client);
    const watched = {
      client,
      browser,
      apiServerPid,
      serverPid: server.pid,
      browserPid: browserServer.process().pid,
    };
    // Measure viewer cost before the repeated page loads, whose garbage collection would otherwise be
    // counted.
    const costs = [];
    for (const [, page] of chosen) costs.push(await costOfViewer(watched, { address, ...page }));
    const rows = [];
    for (const [at, [name, page]] of chosen.entries()) {
      const found: { ms: number; bytes: number }[] = [];
      for (let load = 0; load < loads; load++) found.push(await loadPage(browser, { address, ...page }));
      const cost = costs[at]!;
      const median = (of: 'ms' | 'bytes'): number =>
        percentile(
          found.map((one) => one[of]),
          0.5,
        );
      rows.push([
        name,
        median('ms') / 1000,
        median('bytes') / 1024,
        ...[cost.server, cost.apiServer, cost.server + cost.apiServer, cost.browser].map(percentOf),
      ]);
    }
    return {
      title: `The dashboard at ${nodes} nodes and ${jobs * tasksPerJob} tasks`,
      columns: [
        'page',
        `load time in s, p50 of ${loads}`,
        'KiB transferred',
        '% of a core per viewer: dashboard',
        'API server',
        'both',
        'browser',
      ],
      rows,
      notes: [
        'Each load uses a browser profile that has opened one page before.',
        'Viewer cost: one viewer for one minute, sharing no cached responses, while the displayed job is scaled every five seconds.',
        `To exclude the API server's other work, its share is the sum of the CPU times of the viewer's requests when replayed (p50 of ${repeats}).`,
      ],
    };
  } finally {
    await browser.close();
    await browserServer.close();
    server.kill();
  }
}

async function startTasks(client: HttpClient): Promise<void> {
  const containers = [
    { name: 'main', command: ['sleep', 'infinity'], resources: { requests: { cpu: '100m' } } },
  ];
  for (let index = 0; index < jobs; index++)
    await client.create(Job, {
      metadata: { namespace: 'default', name: `many-${index}` },
      spec: { type: 'Service', replicas: tasksPerJob, template: { spec: { containers } } },
    });
  const running = async (): Promise<number> => {
    const { items } = await client.list(Job, { namespace: 'default' });
    return items.reduce((sum, { status }) => sum + (status.running ?? 0), 0);
  };
  while ((await running()) < jobs * tasksPerJob) await sleep(systemClock, 2000);
  // Wait for the other components to finish processing the task updates.
  await client.list(Task, { namespace: 'default', limit: 1 });
  await sleep(systemClock, 20_000);
}

async function addressOf({ stdout }: ChildProcess): Promise<string> {
  const [text] = await once(stdout!, 'data');
  return /http\S+/.exec(String(text))![0];
}

interface PageTarget {
  address: string;
  path: string;
  isFilled: string;
}

/**
 * Opens a blank page that already has the dashboard's access key, as when a user navigates between pages. CSP
 * is bypassed because it would block evaluating the `isFilled` strings.
 */
async function blankPage(browser: Browser, address: string): Promise<Page> {
  const page = await browser.newPage({ bypassCSP: true });
  await page.goto(address);
  await page.goto('about:blank');
  return page;
}

async function fill(page: Page, { address, path, isFilled }: PageTarget): Promise<void> {
  await page.goto(`${new URL(address).origin}/#/${path}`, { waitUntil: 'commit' });
  await page.waitForFunction(isFilled, undefined, { polling: 'raf' });
}

async function loadPage(browser: Browser, wanted: PageTarget): Promise<{ ms: number; bytes: number }> {
  const page = await blankPage(browser, wanted.address);
  const session = await page.context().newCDPSession(page);
  await session.send('Network.enable');
  let bytes = 0;
  session.on('Network.loadingFinished', ({ encodedDataLength }) => {
    bytes += encodedDataLength;
  });
  const startMs = performance.now();
  await fill(page, wanted);
  const ms = performance.now() - startMs;
  await page.close();
  return { ms, bytes };
}

interface Watched extends Record<'apiServerPid' | 'serverPid' | 'browserPid', number | undefined> {
  client: HttpClient;
  browser: Browser;
}

/** Returns the CPU usage of each process, as a fraction of a core, while the page is open. */
async function costOfViewer(
  watched: Watched,
  wanted: PageTarget,
): Promise<Record<'server' | 'apiServer' | 'browser', number>> {
  const { client, browser, serverPid, browserPid = 0 } = watched;
  const page = await blankPage(browser, wanted.address);
  await fill(page, wanted);
  await sleep(systemClock, settlingMs);
  const questions: string[] = [];
  page.on('request', (request) => questions.push(request.url()));
  const before = { server: cpuSeconds(serverPid), browser: cpuOfTree(browserPid), ms: performance.now() };
  for (let change = 1; change <= watchedMs / changeMs; change++) {
    const body = { spec: { replicas: tasksPerJob + (change % 2) } };
    await client.patch(Job, { namespace: 'default', name: 'many-1' }, { type: 'merge', body });
    await sleep(systemClock, changeMs);
  }
  const seconds = (performance.now() - before.ms) / 1000;
  const server = (cpuSeconds(serverPid) - before.server) / seconds;
  const inBrowser = (cpuOfTree(browserPid) - before.browser) / seconds;
  await page.close();
  let apiServer = 0;
  for (const question of new Set(questions)) {
    const times = questions.filter((one) => one === question).length;
    apiServer += (times * (await secondsToAnswer(watched.apiServerPid, question, wanted))) / seconds;
  }
  return { server, apiServer, browser: inBrowser };
}

/** Returns the API server's median CPU time, in seconds, for one dashboard request. */
async function secondsToAnswer(
  pid: number | undefined,
  question: string,
  { address }: PageTarget,
): Promise<number> {
  const headers = {
    authorization: `Bearer ${new URLSearchParams(new URL(address).hash.slice(1)).get('key')}`,
  };
  const spent: number[] = [];
  for (let time = 0; time < repeats; time++) {
    const before = exactCpuSeconds(pid);
    const answer = await fetch(question, { headers });
    if (!answer.ok) throw new Error(`${question}: ${await answer.text()}`);
    await answer.arrayBuffer();
    await sleep(systemClock, 20);
    spent.push(exactCpuSeconds(pid) - before);
  }
  return percentile(spent, 0.5);
}

function percentOf(share: number): string {
  return (100 * share).toFixed(2);
}

/** Returns the CPU time of a process and all its descendants, because a browser runs many processes. */
function cpuOfTree(pid: number): number {
  const children = readdirSync(`/proc/${pid}/task`).flatMap((thread) =>
    readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' ').filter(Boolean).map(Number),
  );
  return children.reduce((sum, child) => sum + cpuOfTree(child), cpuSeconds(pid));
}
