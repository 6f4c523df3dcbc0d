// @module-tag ci
/** Tests the dashboard in a real browser against a real cluster. */
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ConfigMap, Job } from '../../api/kinds/resources.ts';
import { systemClock } from '../../lib/clock.ts';
import {
  breakSampleApp,
  deployBlog,
  deploySampleApp,
  samplePages,
  showPage,
} from '../dashboard/sample-app.ts';
import { accessibilityViolations } from '../kit/accessibility.ts';
import { startBrowser } from '../kit/browser.ts';
import { eventually, patience } from '../kit/eventually.ts';
import { GitServer } from '../kit/git-server.ts';
import type { Lines } from '../kit/lines.ts';
import { list, object, settings } from '../operations/apps/app-objects.ts';
import { LocalCluster } from './local-cluster.ts';

const hostile = '<img src=x onerror="document.title=1">';
const moreObjects = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      additionalPrinterColumns: [{name: Note, type: string, jsonPath: .spec.note}]
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: knob, annotations: {note: '${hostile}'}}
spec: {note: '${hostile}'}
status: {conditions: [{type: Ready, status: "False", message: '${hostile}'}, {type: {not: text}}, 7]}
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
metadata: {name: db}
involvedObject: {kind: Service, namespace: default, name: db}
reason: OfTheService
`;

const cluster = new LocalCluster('dashboard');
const desktop = { width: 1360, height: 760 };
let served: Lines;
let browser: Browser;
let page: Page;
/** Script errors, failed requests and violations of the Content Security Policy. */
const errors: string[] = [];

beforeAll(async () => {
  await cluster.up('--nodes', '1', '--sim', '64');
  await deploySampleApp(cluster);
  served = cluster.lines('dashboard');
  browser = await startBrowser();
  page = await browser.newPage({ viewport: desktop });
  page.context().setDefaultTimeout(patience.timeout);
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on(
    'console',
    (message) => message.type() === 'error' && errors.push(`${message.text()} ${message.location().url}`),
  );
  await page.goto(/http\S+/.exec(await served.next())![0]);
});
afterEach(() => expect(errors.splice(0)).toEqual([]));
afterAll(async () => {
  await browser?.close();
  await served?.end();
  await cluster.remove();
});

const button = (name: string, within: Page | Locator = page): Locator =>
  within.getByRole('button', { name, exact: true });
const link = (name: string | RegExp): Locator =>
  page.getByRole('main').getByRole('link', { name, exact: true });
const card = (name: string): Locator => page.getByRole('region', { name, exact: true });
const row = (name: RegExp): Locator => page.getByRole('row', { name }).first();
const shows = (text: string | RegExp, within: Page | Locator = page): Promise<void> =>
  within.getByText(text).first().waitFor();

async function act(name: string, result: string | RegExp): Promise<void> {
  const dialog = page.getByRole('dialog');
  await button(name).click();
  await button(name, dialog).click();
  await shows(result, dialog);
  await button('Close', dialog).click();
}

it('says that nothing is wrong with a healthy application', async () => {
  await shows('No problems found in the cluster');
  await row(/^web Healthy default Deployment 1\/1 ready/).waitFor();
});

it('shows what the nodes use on the first page', async () => {
  for (const text of [/cores? of \d+ cores? \(\d+%\)/, /MiB of [\d.]+ [MG]iB/, /iB \(\d+%\) on n1/])
    await shows(text, card('Node usage'));
});

it('needs one script besides its entry point', async () => {
  expect(await page.locator('link[rel=modulepreload]').count()).toBe(1);
});

it('maps, pages, sorts and searches the nodes', async () => {
  await page.getByRole('navigation').getByRole('link', { name: 'Nodes' }).click();
  await expect.poll(() => link(/^sim-\d+: Healthy/).count(), patience).toBe(64);
  await button('Next').click();
  await shows('26–50 of 65');
  await button('Name').click();
  await button('Name').click();
  await shows(/^sim-0*6\d$/, page.getByRole('row').nth(1));
  await page.getByRole('searchbox').fill('hostname=n1');
  await page.reload();
  await row(/^n1 Healthy \d+\.\d+\.\d+\.\d+ v/).waitFor();
  expect(await page.getByRole('row').count()).toBe(2);
});

it('shows metrics with units, and zooms with the keyboard', async () => {
  const times = Array.from({ length: 20 }, (_, at) => systemClock.now() - (20 - at) * 60_000);
  const series = [{ name: 'cluster', values: { cpu: times.map((_, at) => 100 * at) } }];
  // A new cluster has no metrics history yet, so stub the response.
  await page.route('**/measurements?*', (route) => route.fulfill({ json: { of: 'cluster', times, series } }));
  await showPage(page, 'cluster');
  await shows('used 1.9 cores');
  await shows('job/api', card('Timeline'));
  await page.getByRole('application', { name: /^CPU, cores/ }).press('+');
  await page.getByText('Show as a table').click();
  await card('Usage').getByRole('table').waitFor();
  expect(await card('Usage').getByRole('row').count()).toBeLessThan(15);
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.unroute('**/measurements?*');
});

it('runs a cron job now, and shows its result and the log of each container', async () => {
  await showPage(page, samplePages['cron-job']);
  await act('Run now', /job\/dump-\w+ created/);
  await shows('Complete', card('Summary'));
  await link(/^Logs of dump-/).click();
  await shows('<b>dumped</b> 42 orders', page.getByRole('log'));
  await button('upload').click();
  await shows('uploaded', page.getByRole('log'));
  await page.getByRole('searchbox').fill('nobody');
  await shows('No matching lines');
  const [job] = /dump-\w+/.exec(page.url())!;
  await cluster.gantry(['delete', 'tasks', '-l', `gantry.dev/job=${job}`], { reject: true });
  await shows(/^No task runs. This is the log of the last one, dump-/);
  await button('upload').click();
  await shows('uploaded', page.getByRole('log'));
  await act('Delete', /job\/dump-\w+ deleted/);
  await shows('does not exist');
});

it('starts a workflow from a form, draws it, and retries it after a rejection', async () => {
  await showPage(page, samplePages.template);
  await page.getByLabel('title').fill('$(a) <b>');
  await page.getByLabel('region').selectOption('Asia');
  await shows(`gantry trigger workflowtemplate/report -p 'title=$(a) <b>'`);
  await button('Start').click();
  await shows('title="$(a) <b>"');
  await act('Reject', 'step review rejected');
  await row(/^publish Skipped/).waitFor();
  const graph = page.getByLabel('Steps and dependencies');
  await graph.getByRole('link', { name: /^render Complete \d+[sm]/ }).waitFor();
  expect([await graph.locator('.edge').count(), await link(/^publish/).count()]).toEqual([4, 0]);
  await act('Retry', 'retried');
  await act('Approve', 'step review approved');
  await row(/^publish Complete/).waitFor();
});

it('shows a new custom kind, whose text stays text', async () => {
  await cluster.gantry(['apply', '-f', '-'], { input: moreObjects, reject: true });
  await showPage(page, 'resources');
  await link('Widgets').click();
  await shows(hostile, row(/^knob/));
  await link('knob').click();
  for (const name of ['Summary', 'Conditions', 'Metadata']) await shows(hostile, card(name));
  await link('YAML').click();
  await shows(hostile, page.getByRole('textbox', { name: 'YAML' }));
  await showPage(page, 'configmaps/default/settings');
  await shows(hostile, card('Data'));
  await showPage(page, `${encodeURIComponent(hostile)}/%E0`);
  await shows(`no resource type "${hostile}"`);
  expect(await page.locator('img').count()).toBe(0);
});

it('shows the events of a job, but not those of another kind with the same name', async () => {
  await showPage(page, 'jobs/default/db?tab=events');
  await shows('SuccessfulCreate');
  expect(await page.getByText('OfTheService').count()).toBe(0);
});

it('shows the tasks of a framework, and those that mount a claim', async () => {
  await showPage(page, 'frameworks/default/crawler');
  await link('crawler-17').waitFor();
  await showPage(page, samplePages.volume);
  await link('db-0-0').waitFor();
  expect(await card('Mounted by').locator('td.title a').allTextContents()).toEqual(['db-0-0']);
});

it('deletes a claim only after its name is typed', async () => {
  await button('Delete').click();
  await shows('gantry delete persistentvolumeclaim/data -n default');
  expect(await button('Delete', page.getByRole('dialog')).isDisabled()).toBe(true);
  await page.getByLabel('Type "data" to confirm').fill('data');
  expect(await button('Delete', page.getByRole('dialog')).isEnabled()).toBe(true);
  expect(await accessibilityViolations(page)).toEqual([]);
  await button('Cancel').click();
});

it('reveals one value of a Secret on request', async () => {
  await showPage(page, samplePages.secret);
  await shows('<hidden, 21 bytes>');
  await button('Reveal password').click();
  await shows('correct-horse-battery');
  await shows('<hidden, 4 bytes>');
});

it('creates applications from the catalog and from YAML, and opens their pages', async () => {
  const fill = (name: string, text: string) =>
    page.getByRole('main').getByRole('textbox', { name, exact: true }).fill(text);
  await showPage(page, samplePages.catalog);
  await link('Create from valkey').click();
  await fill('Name', 'queue');
  // No node has this many CPUs, so no image is pulled.
  await fill('cpu', '10000');
  await fill('size', 'large');
  await button('Create').click();
  await shows('parameter size must be a quantity');
  await eventually('the browser logs the refusal', () => errors.splice(0).join().includes('422'));
  await fill('size', '3Gi');
  await shows('gantry app create queue --template valkey --set cpu=10000 --set size=3Gi -n default');
  await button('Create').click();
  await shows('queue.default.svc:6379', card('Running release'));
  expect(await accessibilityViolations(page)).toEqual([]);

  await showPage(page, samplePages.catalog);
  await link('Create from YAML').click();
  await fill('Name', 'flags');
  await fill('Manifests', 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: flags}');
  await button('Create').click();
  await link('configmap/flags').waitFor();
  await showPage(page, samplePages.catalog);
  await cluster.succeed('app', 'delete', 'flags');
  await cluster.succeed('app', 'delete', 'queue', '--delete-volumes');
});

it('deploys a private repository from a form, and shows the error of a later commit once', async () => {
  const server = await GitServer.start(cluster.record.bridge!.address);
  onTestFinished(() => server.stop());
  server.login = 'git:example-token';
  const git = await server.repository('wiki');
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const ingress = object('networking.k8s.io/v1', 'Ingress', 'wiki', {
    spec: { rules: [{ host: 'wiki.test', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] },
  });
  await git.push({ 'deploy/all.json': list(ingress) }, hostile);
  const field = (name: string) => page.getByRole('main').getByLabel(name, { exact: true });
  await showPage(page, '');
  await link('Deploy from Git').click();
  await field('Repository URL').fill(git.url);
  await field('Paths').fill(`../${hostile}`);
  await field('Credentials').selectOption('token');
  await field('Token or password').fill('example-token');
  await button('Deploy').click();
  await shows(
    /<img src=x.* must be a relative path/,
    page.locator('.field', { has: page.locator(':focus') }),
  );
  await eventually('the browser logs the refusal', () => errors.splice(0).join().includes('422'));
  expect(await accessibilityViolations(page)).toEqual([]);
  await field('Paths').fill('deploy');
  await shows(
    `gantry app create wiki --git ${git.url} --path deploy --secret wiki-git-credentials -n default`,
  );
  await button('Deploy').click();
  await card('Releases').waitFor();
  // A simulated node would not run the deployer.
  const placement = { spec: { template: { spec: { nodeSelector: { 'kubernetes.io/hostname': 'n1' } } } } };
  await eventually('the deployer has a job', () =>
    cluster.succeed('patch', 'job/wiki-deployer', '--type=merge', '-p', JSON.stringify(placement)).then(
      () => true,
      () => false,
    ),
  );
  await shows('Succeeded', card('Releases'));
  await shows(hostile, card('Releases'));

  await git.push({ 'deploy/typo.json': { ...settings({}), dtaa: {} } });
  await act('Sync', 'sync requested');
  await shows('Degraded', page.locator('.page-header'));
  await shows('unknown field "dtaa"', card('Releases'));
  expect((await page.getByRole('main').innerText()).match(/unknown field "dtaa"/g)).toHaveLength(1);
  expect((await page.getByRole('heading', { level: 2 }).allTextContents()).slice(0, 2)).toEqual([
    'Running release',
    'Releases',
  ]);
  expect(await accessibilityViolations(page)).toEqual([]);
  await showPage(page, '');
  await card('Applications')
    .getByRole('link', { name: /^http:\/\/wiki.test/ })
    .waitFor();
  expect(await page.locator('img').count()).toBe(0);
  await cluster.succeed('app', 'delete', 'wiki');
});

it('shows an application and rolls it back, and its status stays text', async () => {
  await deployBlog(cluster);
  await page.getByRole('navigation').getByRole('link', { name: 'Applications' }).click();
  await row(/^blog Healthy default gantry apply 2 http:\/\/blog.test/).waitFor();
  await link('blog').click();
  await row(/^job\/blog Healthy/).waitFor();
  await shows('deleting it could delete data', card('Kept objects'));
  await button('Roll back').waitFor();
  expect([await button('Roll back').count(), await button('Sync').count()]).toEqual([1, 0]);
  await button('Roll back').click();
  const dialog = page.getByRole('dialog', { name: 'Roll back application/blog to release 1' });
  await shows('gantry app rollback blog 1 -n default', dialog);
  expect(await accessibilityViolations(page)).toEqual([]);
  await button('Roll back', dialog).click();
  await shows('application/blog rolled back to release 1', dialog);
  await button('Close', dialog).click();
  await shows('3, a rollback to release 1', card('Running release'));
  expect((await cluster.json<ConfigMap>('get', 'configmap/blog')).data).toEqual({ theme: 'light' });

  const urls = ['https://blog.test', 'javascript:alert(1)', hostile, `https://${'x'.repeat(20_000)}`];
  const failed = {
    commit: 'a'.repeat(40),
    subject: hostile,
    message: hostile + 'y'.repeat(40_000),
    warnings: [hostile],
  };
  const changes = {
    urls,
    drift: [hostile],
    previews: [{ branch: 'try/it', namespace: 'blog-try', urls, message: hostile }],
    'releases/-': { number: 4, time: '2020-01-01T00:00:00Z', phase: 'RolledBack', ...failed },
  };
  const patch = Object.entries(changes).map(([field, value]) => ({
    op: 'add',
    path: `/status/${field}`,
    value,
  }));
  await cluster.succeed(
    'patch',
    'application/blog',
    '--subresource=status',
    '--type=json',
    '-p',
    JSON.stringify(patch),
  );
  for (const name of ['Running release', 'Drift', 'Previews', 'Releases']) await shows(hostile, card(name));
  expect(await card('Running release').getByRole('link').allTextContents()).toEqual(['https://blog.test']);
  expect((await page.getByRole('main').innerText()).length).toBeLessThan(15_000);
  expect(await link('try/it').getAttribute('href')).toBe('#/applications/blog-try/blog');
  expect([await page.locator('img').count(), await button('Roll back').count()]).toEqual([0, 2]);

  await link('job/blog').click();
  await page.locator('.breadcrumbs').getByRole('link', { name: 'blog' }).click();
  await card('Releases').waitFor();
  await button('Delete').click();
  await shows(/objects are deleted too.* volumes stay/, page.getByRole('dialog'));
  await button('Cancel').click();
});

it('shows the error of an action that fails', async () => {
  await showPage(page, 'jobs/default/db');
  await act('Undo', /^error: .*job\/db/);
  expect(errors.splice(0)).toEqual([expect.stringContaining('409')]);
});

it("opens a shell with one click from a workload's page", async () => {
  const opening = page.context().waitForEvent('page');
  await link('Shell in db-0-0').click();
  const shell = await opening;
  // Wait for the prompt: input typed before the shell starts is lost.
  await shows(/[#$]\s*$/, shell);
  await shell.getByRole('textbox').pressSequentially('exit $((6 * 7))\n');
  await shows('the shell exited with code 42', shell);
  await shell.close();
});

it('shows the diff, the plan and a conflict before it applies an edit, and can restore a version', async () => {
  await showPage(page, 'jobs/default/api');
  await link('Edit').click();
  const editor = page.getByRole('textbox', { name: 'YAML' });
  await editor.getByText('replicas').click();
  for (const key of ['End', 'Backspace', '3']) await editor.press(key);
  await button('Review changes').click();
  await shows(/^\+\s+replicas: 3$/);
  await shows('2 tasks would be created');
  expect(await accessibilityViolations(page)).toEqual([]);
  await cluster.succeed('scale', 'job/api', '--replicas', '2');
  await button('Apply').click();
  await shows('was changed after your review');
  await button('Review changes').click();
  await shows('Someone else changed spec.replicas');
  await button('Overwrite and apply').click();
  await shows('spec.replicas: 2 → 3', card('Recent versions'));
  await button('Restore').last().click();
  await button('Restore', page.getByRole('dialog')).click();
  await shows('job/api reverted');
  expect((await cluster.json<Job>('get', 'job/api')).spec.replicas).toBe(1);
  expect(errors.splice(0)).toEqual([expect.stringContaining('409')]);
});

it('shows an outage and its cause on the first page, without any further request', async () => {
  await showPage(page, '');
  const requests: string[] = [];
  page.on('request', (request) => requests.push(request.url()));
  await breakSampleApp(cluster);
  const problem = card('Problems')
    .getByRole('listitem')
    .filter({ has: page.getByRole('heading', { name: 'job/api' }) });
  for (const text of ['Unavailable', /code 1/, 'ingress/shop']) await shows(text, problem);
  expect(requests).toEqual([]);
  await problem.getByRole('link', { name: 'ingress/shop' }).click();
  await shows('fatal: unknown host postgres', card('Why'));
  for (const text of [/api-0-\d+\s*Unavailable/, /web-[\w-]+\s*Healthy/])
    await shows(text, card('Request path'));
});

it("shows a task's error once on the page of its application", async () => {
  const members = [
    ['gantry.dev/v1', 'Job', 'api'],
    ['v1', 'Service', 'api'],
    ['networking.k8s.io/v1', 'Ingress', 'shop'],
  ];
  const objects = members.map(([apiVersion, kind, name]) => ({
    apiVersion,
    kind,
    namespace: 'default',
    name,
  }));
  const input = JSON.stringify(object('gantry.dev/v1', 'Application', 'shop', { spec: {} }));
  await cluster.gantry(['apply', '-f', '-'], { input, reject: true });
  await cluster.succeed(
    'patch',
    'application/shop',
    '--subresource=status',
    '--type=merge',
    '-p',
    JSON.stringify({ status: { objects } }),
  );
  await showPage(page, 'applications/default/shop');
  await shows('fatal: unknown host postgres', card('Why'));
  await row(/^job\/api Unavailable See the error above/).waitFor();
  await row(/^service\/api Unavailable Caused by job\/api/).waitFor();
  expect(
    await page
      .locator('main > :not(.diagnosis)')
      .getByText(/code 1/)
      .count(),
  ).toBe(0);
});

it('explains why a job is pending', async () => {
  await showPage(page, 'jobs/default/search');
  for (const text of ['insufficient cpu', 'if it requested cpu <=', '1,000 cores requested'])
    await shows(text, card('Why'));
});

it.each(Object.entries(samplePages))(
  'the page "%s" is accessible in both themes, and fits a phone',
  async (_name, address) => {
    await page.getByLabel('Namespace', { exact: true }).selectOption('default');
    await page.setViewportSize(desktop);
    await showPage(page, address);
    expect(await page.getByRole('alert').allTextContents()).toEqual([]);
    expect(await accessibilityViolations(page)).toEqual([]);
    await page.setViewportSize({ width: 390, height: 760 });
    const cutOff = `[...document.querySelectorAll('html, .table')].filter((box) => box.scrollWidth > box.clientWidth).length`;
    await expect.poll(() => page.evaluate(cutOff), patience).toBe(0);
  },
);

it('has a menu on a phone, and shows health in words there', async () => {
  await button('Menu').click();
  await page.getByRole('link', { name: 'Workloads' }).click();
  await shows('Unavailable', row(/^api/));
  expect(await accessibilityViolations(page)).toEqual([]);
});

it('says that it is disconnected while the API server is down, and then catches up', async () => {
  const disconnected = page.getByRole('alert').getByText('Disconnected');
  const seen = disconnected.waitFor();
  process.kill(cluster.parts.parts['apiserver']!.pid!, 'SIGKILL');
  await seen;
  await disconnected.waitFor({ state: 'detached' });
  await link('search').waitFor();
  await cluster.succeed('delete', 'job/search', '--wait=false');
  await link('search').waitFor({ state: 'detached' });
  // The previous test's navigation fetches the kinds up to half a second later, which can be during the outage.
  expect(errors.splice(0).filter((error) => !/status of 503 .*\/kinds$/.test(error))).toEqual([]);
});
