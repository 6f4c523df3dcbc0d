// @module-tag ci
/** Tests dashboard login with a real browser, API server and OpenID Connect provider. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { accessibilityViolations } from '../kit/accessibility.ts';
import { ApiServerProcess } from '../kit/api-server-process.ts';
import { startBrowser } from '../kit/browser.ts';
import { patience } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { Lines } from '../kit/lines.ts';
import { clientId, startTokenProvider, type TokenProvider } from '../kit/token-provider.ts';

let directory: string;
let provider: TokenProvider;
let api: ApiServerProcess;
let dashboard: Lines;
let browser: Browser;
let page: Page;
let address = '';
let dashboardFlags: string[];

const jobs = '/apis/gantry.dev/v1/namespaces/team-a/jobs';

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-dashboard-'));
  const [socket = '', providerCa = '', ca = ''] = ['socket', 'provider.crt', 'ca.crt'].map((name) =>
    join(directory, name),
  );
  const [port] = await freePorts(1);
  const server = `https://127.0.0.1:${port}`;
  address = `${server}/ui/`;
  provider = await startTokenProvider({ page: address });
  writeFileSync(providerCa, provider.ca);
  api = await ApiServerProcess.start([
    ...['--port', String(port), '--dashboard-socket', socket],
    ...['--oidc-issuer-url', provider.url, '--oidc-client-id', clientId, '--oidc-ca-file', providerCa],
    ...['--oidc-username-claim', 'email', '--oidc-groups-claim', 'groups'],
  ]);
  writeFileSync(ca, api.authority.certPem);
  dashboardFlags = ['--server', server, '--ca-file', ca, '--socket', socket];
  await startDashboard();
  await createTeam();
  browser = await startBrowser();
  page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  page.setDefaultTimeout(90_000);
});
afterAll(async () => {
  await browser?.close();
  await dashboard?.end();
  await api?.stop();
  await provider?.stop();
  rmSync(directory, { recursive: true, force: true });
});

async function startDashboard(): Promise<void> {
  const program = join(import.meta.dirname, '../../dist/cluster/dashboard/main.js');
  dashboard = new Lines(execa(process.execPath, [program, ...dashboardFlags], { reject: false }));
  await dashboard.until(/listening/);
}

async function createTeam(): Promise<void> {
  const apiGroup = 'rbac.authorization.k8s.io';
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  for (const [path, object] of Object.entries({
    '/api/v1/namespaces': { metadata: { name: 'team-a' } },
    [`/apis/${apiGroup}/v1/namespaces/team-a/rolebindings`]: {
      metadata: { name: 'team-a' },
      roleRef: { apiGroup, kind: 'ClusterRole', name: 'edit' },
      subjects: [{ apiGroup, kind: 'Group', name: 'team-a' }],
    },
    [jobs]: { metadata: { name: 'shop' }, spec: { type: 'Service', template } },
  }))
    expect((await api.request({ method: 'POST', path, body: JSON.stringify(object) })).status).toBe(201);
}

const key = (): Promise<unknown> => page.evaluate('localStorage.getItem("key")');
const loggedInAs = (name: string): Promise<void> =>
  page.getByRole('navigation').getByText(`${name}@example.com`).waitFor();

it('a deep link opens its page after login at the provider', async () => {
  await page.goto(`${address}#/jobs/team-a/shop`);
  await page.getByRole('button', { name: /^Log in with 127/ }).click();
  await page.locator('[name=login]').fill('anna');
  await page.locator('[name=password]').fill('any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
  await loggedInAs('anna');
  await page.getByRole('heading', { name: /shop/ }).first().waitFor();
  expect(page.url()).toBe(`${address}#/jobs/team-a/shop`);
});

it('changes are recorded under the name of the logged-in user', async () => {
  await page.getByRole('button', { name: 'Scale' }).click();
  await page.getByRole('dialog').getByRole('spinbutton').fill('4');
  await page.getByRole('dialog').getByRole('button', { name: 'Scale' }).click();
  await page.getByRole('status').getByText('scaled').waitFor();
  await page.getByRole('button', { name: 'Close', exact: true }).click();
  expect((await api.request({ path: `${jobs}/shop?versions=true` })).body).toContain('anna@example.com');
});

it('a user with access to only one namespace can select it', async () => {
  await page.getByRole('link', { name: 'Gantry' }).click();
  await page.getByText('Choose a namespace').waitFor();
  await page.getByRole('textbox', { name: 'Namespace' }).fill('team-a');
  await page.getByRole('textbox', { name: 'Namespace' }).press('Enter');
  await page.getByRole('link', { name: 'shop', exact: true }).waitFor();
  await page.reload();
  await page.getByRole('link', { name: 'shop', exact: true }).waitFor();
});

it('such a user gets the overview without the nodes, and the form refuses another namespace', async () => {
  await page.locator('main:has-text("No applications yet"):not(:has([aria-busy]))').waitFor();
  expect(await page.getByRole('heading', { level: 2 }).allTextContents()).toEqual([
    'Problems',
    'Applications',
    'Workloads',
  ]);
  await page.getByRole('link', { name: 'Deploy from Git' }).click();
  await page.getByLabel('Repository URL').fill('https://git.example/wiki.git');
  await page.getByLabel('Target namespace').fill('default');
  await page.getByRole('button', { name: 'Deploy' }).click();
  await page
    .getByRole('alert')
    .getByText(/anna@example.com.*default/)
    .waitFor();
});

it("another namespace's pages show no data and no actions", async () => {
  await page.goto(`${address}#/secrets/kube-system/any`);
  await page.getByText('You do not have permission to see this').waitFor();
  expect(await page.getByRole('main').getByRole('button').count()).toBe(0);
});

it('a page says that the server was killed, keeps an unfinished edit, and catches up', async () => {
  await page.goto(`${address}#/jobs/team-a/shop?tab=edit`);
  const editor = page.getByRole('textbox', { name: 'YAML' });
  await editor.getByText('replicas').click();
  for (const key of ['End', '2']) await editor.press(key);
  await page.getByRole('button', { name: 'Review changes' }).click();
  await page.getByText('42 tasks would be created').waitFor();
  await dashboard.end();
  await page.getByText('Disconnected').waitFor();
  await startDashboard();
  await page.getByText('Disconnected').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Apply' }).click();
  await page.getByText('0 of 42 tasks').first().waitFor();
});

it('an expired token is renewed without a prompt', async () => {
  await page.evaluate(`
    sessionStorage.renewal = JSON.stringify({ ...JSON.parse(sessionStorage.renewal), key: 'ended' });
    localStorage.setItem('key', 'ended');
    dispatchEvent(new StorageEvent('storage'));
  `);
  await expect.poll(key, patience).toMatch(/^ey/);
  await loggedInAs('anna');
});

it('a second tab, which has no refresh token, gets its login renewed by the first', async () => {
  const second = await page.context().newPage();
  // The second tab must not give up because this machine is slow.
  await second.clock.install({ time: 0 });
  await second.clock.pauseAt(3_600_000);
  // A tab gets no storage event for its own write, so only the second tab uses the expired token.
  await page.evaluate(`
    sessionStorage.renewal = JSON.stringify({ ...JSON.parse(sessionStorage.renewal), key: 'ended' });
    localStorage.setItem('key', 'ended');
  `);
  await second.goto(address);
  await expect.poll(key, patience).toMatch(/^ey/);
  await second.clock.resume();
  await second.getByRole('link', { name: 'shop', exact: true }).waitFor(patience);
  await second.close();
  await loggedInAs('anna');
});

it('logging out clears the stored credentials, and a pasted token logs in again', async () => {
  const logout = page.waitForResponse(`${address}logout`);
  await page.getByRole('button', { name: 'Log out' }).click();
  expect((await logout).status()).toBe(200);
  expect([await key(), await page.evaluate('sessionStorage.length')]).toEqual([null, 0]);
  await page.getByLabel('Token').fill('guessed');
  await page.getByLabel('Token').press('Enter');
  await page.getByRole('alert').getByText('The token is invalid or has expired').waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
  const token = await provider.token({ email: 'ben@example.com', email_verified: true });
  await page.getByLabel('Token').fill(` ${token} `);
  await page.getByLabel('Token').press('Enter');
  await loggedInAs('ben');
});

it('a crafted link cannot switch the logged-in user', async () => {
  const before = await key();
  await page.goto(`${address}?code=planted&state=planted#key=${await provider.token()}`);
  await loggedInAs('ben');
  expect(await key()).toBe(before);
});
