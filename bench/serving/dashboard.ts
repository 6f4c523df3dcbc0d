/**
 * Benchmarks `gantry dashboard` in Chromium, by default with 1,000 simulated nodes and 10,000 tasks: how long
 * pages take to load, how long a change takes to show, and the CPU that an open page costs.
 *
 *   npm run bench -- dashboard [--nodes 100] [Overview Tasks …]
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { Job, Node } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { startBrowser } from '../../test/kit/browser.ts';
import { type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import { cpuSeconds } from '../kit/process-usage.ts';
import { percentile, type Table } from '../kit/table.ts';

const tasksPerNode = 10;
const tasksPerJob = 100;
const firstLoads = 3;
const loads = 5;
const changes = 6;
const changePauseMs = 700;

interface Scenario {
  path: string;
  /** Makes a change, or reverts it. */
  change?: (client: Client, isOn: boolean) => Promise<unknown>;
  /** Matches the page's text only while the change is in effect. */
  changed?: RegExp;
}

const scale: Scenario['change'] = (client, isOn) =>
  client.patch(
    Job,
    { namespace: 'default', name: 'many-0' },
    { type: 'merge', body: { spec: { replicas: tasksPerJob + Number(isOn) } } },
  );

const cordon: Scenario['change'] = async (client, isOn) => {
  const { items } = await client.list(Node, { limit: 1 });
  return client.patch(Node, items[0]!.metadata, { type: 'merge', body: { spec: { unschedulable: isOn } } });
};

const scenarios: Record<string, Scenario> = {
  Overview: { path: '', change: scale, changed: /\/101 ready/ },
  Workloads: { path: 'workloads', change: scale, changed: /\/101 ready/ },
  Tasks: { path: 'tasks', change: scale, changed: /of [\d,]*01Previous/ },
  Job: { path: 'jobs/default/many-0', change: scale, changed: /of 101 tasks/ },
  Nodes: { path: 'nodes', change: cordon, changed: /1 Suspended/ },
  Activity: { path: 'cluster' },
};

export function run(args: string[]): Promise<Table> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { nodes: { type: 'string', default: '1000' } },
  });
  const names = positionals.length > 0 ? positionals : Object.keys(scenarios);
  const unknown = names.find((name) => !Object.hasOwn(scenarios, name));
  if (unknown) throw new Error(`unknown page ${unknown}; choose from ${Object.keys(scenarios).join(', ')}`);
  const jobs = Math.ceil((Number(values.nodes) * tasksPerNode) / tasksPerJob);
  return onLocalCluster(
    async (cluster) => {
      await startJobs(cluster.client, jobs);
      const browser = await startBrowser();
      try {
        const rows = [];
        for (const name of names) rows.push([name, ...(await measure(cluster, browser, scenarios[name]!))]);
        return {
          title: `The dashboard at ${values.nodes} nodes and ${jobs * tasksPerJob} tasks`,
          columns: [
            'page',
            'command prints its URL, s',
            `first load, s, p50 of ${firstLoads}`,
            'max',
            `load, s, p50 of ${loads}`,
            `change, s, p50 of ${changes}`,
            'max',
            'dashboard server, % of a core',
          ],
          rows,
          notes: [
            'A load is a full page load until nothing is loading. Each first load has a new browser context without cached scripts, and starts once a new `gantry dashboard` has printed its URL.',
            "A change lasts from the write request until the page shows it; for Tasks it includes the controller's work.",
          ],
        };
      } finally {
        await browser.close();
      }
    },
    ['--sim', values.nodes, '--nodes', '0'],
  );
}

async function startJobs(client: Client, jobs: number): Promise<void> {
  const containers = [
    { name: 'main', command: ['sleep', 'infinity'], resources: { requests: { cpu: '100m' } } },
  ];
  for (let index = 0; index < jobs; index++)
    await client.create(Job, {
      metadata: { namespace: 'default', name: `many-${index}` },
      spec: { type: 'Service', replicas: tasksPerJob, template: { spec: { containers } } },
    });
  const isReady = async (): Promise<boolean> =>
    (await client.list(Job, { namespace: 'default' })).items.every(
      ({ status }) => status.readyReplicas === tasksPerJob,
    );
  while (!(await isReady())) await sleep(systemClock, 2000);
  // Let the other components finish processing the task updates.
  await sleep(systemClock, 200 * jobs);
}

/** A browser page that has the key of a new `gantry dashboard`, but has not loaded it yet. */
interface Visit {
  page: Page;
  origin: string;
  serverPid: number | undefined;
  startSeconds: number;
}

async function measure(
  cluster: LocalCluster,
  browser: Browser,
  scenario: Scenario,
): Promise<(string | number)[]> {
  const startSeconds: number[] = [];
  const firstSeconds: number[] = [];
  const laterSeconds: number[] = [];
  let changeCells: (string | number)[] = [];
  for (let round = 1; round <= firstLoads; round++)
    await onNewDashboard(cluster, browser, async (visit) => {
      const address = `${visit.origin}/#/${scenario.path}`;
      startSeconds.push(visit.startSeconds);
      firstSeconds.push(await load(visit.page, address));
      if (round < firstLoads) return;
      for (let at = 0; at < loads; at++) laterSeconds.push(await load(visit.page, address));
      changeCells = await measureChanges(cluster.client, visit, scenario);
    });
  return [
    percentile(startSeconds, 0.5),
    percentile(firstSeconds, 0.5),
    Math.max(...firstSeconds),
    percentile(laterSeconds, 0.5),
    ...changeCells,
  ];
}

async function onNewDashboard(
  { env }: LocalCluster,
  browser: Browser,
  use: (visit: Visit) => Promise<void>,
): Promise<void> {
  const program = resolve(import.meta.dirname, '../../dist/cli/main.js');
  // The Content Security Policy would block the evaluation of conditions.
  const page = await browser.newPage({ bypassCSP: true });
  const spawnedMs = performance.now();
  const server = spawn(process.execPath, [program, 'dashboard'], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    const [, origin, key] = /(http\S+)\/#key=(\S+)/.exec(String(await once(server.stdout, 'data')))!;
    const startSeconds = secondsSince(spawnedMs);
    await page.goto(`${origin}/main.css`);
    await page.evaluate(`localStorage.setItem('key', ${JSON.stringify(key)})`);
    await use({ page, origin: origin!, serverPid: server.pid, startSeconds });
  } finally {
    server.kill();
    await page.close();
  }
}

async function measureChanges(
  client: Client,
  { page, serverPid }: Visit,
  { change, changed }: Scenario,
): Promise<(string | number)[]> {
  if (!change) return ['', '', ''];
  const before = { cpu: cpuSeconds(serverPid), ms: performance.now() };
  const changeSeconds: number[] = [];
  for (let at = 0; at < changes; at++) {
    await sleep(systemClock, changePauseMs);
    const [isOn, startMs] = [at % 2 === 0, performance.now()];
    await change(client, isOn);
    await page.waitForFunction(`${changed}.test(document.body.textContent) === ${isOn}`, undefined, {
      polling: 20,
    });
    changeSeconds.push(secondsSince(startMs));
  }
  const share = (cpuSeconds(serverPid) - before.cpu) / secondsSince(before.ms);
  return [percentile(changeSeconds, 0.5), Math.max(...changeSeconds), 100 * share];
}

async function load(page: Page, address: string): Promise<number> {
  await page.goto(new URL('/main.css', address).href);
  const startMs = performance.now();
  await page.goto(address, { waitUntil: 'commit' });
  await page
    .waitForFunction(`document.querySelector('main:has(table):not(:has([aria-busy]))') !== null`)
    .catch(async () => {
      throw new Error(`${address} did not load; it shows: ${await page.innerText('body')}`);
    });
  return secondsSince(startMs);
}

const secondsSince = (startMs: number): number => (performance.now() - startMs) / 1000;
