/** Tests the dashboard in a real browser against a real cluster. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemClock } from '../../lib/clock.ts';
import { startBrowser } from '../kit/browser.ts';
import type { Lines } from '../kit/lines.ts';
import { LocalCluster } from './local-cluster.ts';

const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: greeter}
spec:
  template:
    spec:
      nodeSelector: {kubernetes.io/hostname: n1}
      containers: [{name: main, command: [echo, <b>hello</b> from a task]}, {name: other, command: [echo, hello beside it]}]
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: huge}
spec: {template: {spec: {containers: [{name: main, command: [sleep, infinity], resources: {requests: {cpu: "1000"}}}]}}}
---
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: stays}
spec:
  type: Service
  template: {spec: {nodeSelector: {kubernetes.io/hostname: n1}, containers: [{name: main, command: [sleep, infinity]}]}}
---
apiVersion: gantry.dev/v1
kind: Workflow
metadata: {name: release}
spec:
  steps:
    - {name: review, approval: {message: <b>Publish?</b>}}
    - {name: publish, after: [review], job: {template: {spec: {containers: [{name: main, command: [ls]}]}}}}
---
apiVersion: gantry.dev/v1
kind: Framework
metadata: {name: crawler}
spec: {roles: [research]}
---
apiVersion: gantry.dev/v1
kind: Task
metadata: {name: crawler-17, labels: {gantry.dev/framework: crawler}}
spec: {schedulerName: frameworks, containers: [{name: main, command: [ls]}]}
---
apiVersion: v1
kind: Event
metadata: {name: greeter}
involvedObject: {kind: Service, namespace: default, name: greeter}
reason: OfTheService
`;

const cluster = new LocalCluster('dashboard');
let served: Lines;
let browser: Browser;
let page: Page;
const errors: string[] = [];

beforeAll(async () => {
  await cluster.up('--nodes', '1', '--sim', '600');
  await cluster.gantry(['apply', '-f', '-'], { input: manifest });
  await cluster.succeed('wait', 'job/greeter', '--for=condition=Complete', '--timeout=60s');
  served = cluster.lines('dashboard');
  const [address = ''] = /http\S+/.exec(await served.next()) ?? [];
  browser = await startBrowser();
  page = await browser.newPage();
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  await page.goto(address);
});
afterAll(async () => {
  await browser?.close();
  await served?.end();
  await cluster.remove();
});

it('shows the nodes', async () => {
  await page.getByRole('link', { name: 'Nodes' }).click();
  await page.getByRole('link', { name: /^n1: ready, CPU requested/ }).waitFor();
  await page.getByRole('region', { name: 'zone z1' }).waitFor();
  expect(await page.getByRole('link', { name: /^sim-\d+: ready/ }).count()).toBe(600);
});

it('shows a day of metrics with events, and zooms with the keyboard', async () => {
  const nowMs = systemClock.now();
  const times = Array.from({ length: 60 }, (_, at) => nowMs - (60 - at) * 60_000);
  const cpu = times.map((_, at) => 100 * at);
  const series = [{ name: 'cluster', values: { cpu } }];
  // A new cluster has no metrics history yet, so stub the response.
  await page.route('**/measurements?*', (route) => route.fulfill({ json: { of: 'cluster', times, series } }));
  await page.getByRole('link', { name: 'Cluster' }).click();
  await page.getByText('used 5.9').waitFor();
  await page.getByRole('cell', { name: 'job/greeter' }).first().waitFor();
  await page.getByRole('application', { name: /^CPU, cores/ }).press('+');
  await page.getByText('as a table').first().click();
  const minutes = await page.getByRole('table').first().getByRole('row').count();
  expect(minutes).toBeLessThan(35);
  await page.unroute('**/measurements?*');
  expect(errors).toEqual([]);
});

it('shows the jobs and why tasks are pending', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('row', { name: 'default/greeter Batch 1/1' }).waitFor();
  await page.getByText('insufficient cpu').first().waitFor();
  await page.getByRole('link', { name: 'huge-0-0' }).click();
  await page.getByText('if it requested cpu <=').waitFor();
});

it('shows the logs of each container of a task', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/greeter' }).click();
  await page.getByRole('button', { name: 'greeter-0-0' }).click();
  await page.getByText('<b>hello</b> from a task', { exact: true }).waitFor();
  await page.getByRole('searchbox', { name: 'Filter log lines' }).fill('nobody');
  await page.getByText('no matching lines').waitFor();
  await page.getByRole('searchbox', { name: 'Filter log lines' }).fill('');
  await page.getByRole('button', { name: 'other' }).click();
  await page.getByText('hello beside it', { exact: true }).waitFor();
  expect(errors).toEqual([]);
});

it('shows the events of a job, but not those of another kind with the same name', async () => {
  await page.getByText('SuccessfulCreate').waitFor();
  expect(await page.getByText('OfTheService').count()).toBe(0);
});

it('shows the tasks of a framework', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/crawler', exact: true }).click();
  await page.getByText('Disconnected · 0 tasks · roles: research').waitFor();
  await page.getByRole('button', { name: 'crawler-17' }).waitFor();
  expect(errors).toEqual([]);
});

it('shows the graph of a workflow, and what its steps wait for', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/release' }).click();
  await page.getByRole('cell', { name: 'waits for approval: <b>Publish?</b>' }).waitFor();
  const graph = page.getByLabel('Steps and dependencies');
  expect([await graph.locator('rect').count(), await graph.locator('path').count()]).toEqual([2, 1]);
  expect(errors).toEqual([]);
});

it('shows the error of an action that fails', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/stays' }).click();
  await page.getByRole('button', { name: 'Undo' }).click();
  const question = page.getByRole('dialog', { name: 'Undo job/stays' });
  await question.getByRole('button', { name: 'Undo' }).click();
  await question
    .getByRole('alert')
    .getByText(/^error: .*job\/stays/)
    .waitFor();
  await question.getByRole('button', { name: 'Close' }).click();
  expect(errors.splice(0)).toEqual([expect.stringContaining('409')]);
});

it('asks for confirmation and shows the equivalent command before an action', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/greeter' }).click();
  expect(await page.getByRole('button', { name: 'Scale' }).count()).toBe(0);
  await page.getByRole('button', { name: 'Delete' }).click();
  const question = page.getByRole('dialog', { name: 'Delete job/greeter' });
  await question.getByText('gantry delete job/greeter -n default').waitFor();
  await question.getByRole('button', { name: 'Delete' }).click();
  await question.getByText('job/greeter deleted').waitFor();
  await question.getByRole('button', { name: 'Close' }).click();
  expect(await question.count()).toBe(0);
});

it('opens a shell in a task', async () => {
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page.getByRole('link', { name: 'default/stays' }).click();
  await page.getByRole('button', { name: 'stays-0-0' }).click();
  // The page of the deleted job may have requested it once more and received a 404.
  expect(errors.splice(0).filter((error) => !error.includes('404'))).toEqual([]);
  await page.getByRole('link', { name: 'Details of stays-0-0' }).click();
  const opening = page.context().waitForEvent('page');
  await page.getByRole('link', { name: 'Shell' }).click();
  const shell = await opening;
  // Wait for the prompt: input typed before the shell starts is lost.
  await shell
    .getByText(/[#$]\s*$/)
    .first()
    .waitFor();
  await shell.getByRole('textbox').pressSequentially('exit $((6 * 7))\n');
  await shell.getByText('the shell exited with code 42').first().waitFor();
  expect(errors).toEqual([]);
});
