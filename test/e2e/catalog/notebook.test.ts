// @module-tag release
/**
 * The template notebook, with JupyterLab, Spark and Chromium. With SCREENSHOT=docs/images/notebook.png, the test saves
 * the picture for the manual.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startBrowser } from '../../kit/browser.ts';
import { Lines } from '../../kit/lines.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { builtCommand } from '../built-command.ts';
import { IsolatedCluster } from '../programs/isolated-cluster.ts';
import { catalogUser, slow, until } from './catalog-user.ts';
import { jupyter, spark } from './images.ts';

const host = 'notebook.analyst.lab.example';
const cell = `from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.dynamicAllocation.maxExecutors", 1).getOrCreate()
sales = spark.read.csv("/data/sales.csv", schema="region string, amount int")
sales.groupBy("region").sum("amount").show()`;

describe('the template notebook', { ...needs(jupyter, spark, program('javac')), ...slow }, () => {
  const cluster = new IsolatedCluster('notebook', () => ['--nodes', '1']);
  const { gantry, apply, loadImages } = catalogUser(cluster);
  const kubectl = (words: string) => cluster.kubectl(...words.split(' '));
  const kubeconfig = (user: string) => `--kubeconfig=${cluster.home}/${user}.kubeconfig`;
  const ended = new AbortController();
  let browser: Browser;
  let page: Page;
  let address: string;
  const statusOf = (path: string, ...flags: string[]) =>
    cluster.curl(
      `https://${host}${path}`,
      '--cacert',
      `${cluster.home}/ca.crt`,
      '--resolve',
      `${host}:443:${address}`,
      '-o',
      '/dev/null',
      '-w',
      '%{http_code}',
      ...flags,
    );

  beforeAll(async () => {
    await loadImages('notebook');
    mkdirSync(`${cluster.home}/backups`);
    await gantry(`volume backup-target ${cluster.home}/backups`);
    await kubectl('create namespace gantry-catalog');
    await kubectl(
      'create rolebinding catalog --clusterrole=view --group=system:authenticated -n gantry-catalog',
    );
    await kubectl(
      'create configmap defaults -n gantry-catalog --from-literal=notebook.domain=lab.example --from-literal=notebook.size=256Mi --from-literal=notebook.dataset=sales',
    );
    await apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Queue',
      metadata: { name: 'analysts' },
      spec: { limit: { cpu: '2' } },
    });
    for (const user of ['analyst', 'other']) {
      await kubectl(`create namespace ${user}`);
      await kubectl(`create rolebinding owner --clusterrole=admin --user=${user} -n ${user}`);
      writeFileSync(`${cluster.home}/${user}.kubeconfig`, await gantry(`kubeconfig ${user} -n ${user}`));
    }
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } };
    await apply({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { namespace: 'analyst', name: 'sales' },
      spec,
    });
    writeFileSync(`${cluster.home}/sales.csv`, 'north,1200\nsouth,800\nnorth,34\n');
    await gantry(`cp ${cluster.home}/sales.csv pvc/sales:/sales.csv -n analyst`);
    await kubectl(
      'label namespace analyst gantry.dev/queue=analysts pod-security.kubernetes.io/enforce=restricted',
    );

    address = await cluster.field('.status.addresses[0].address', 'node/n1');
    browser = await startBrowser(address);
    page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 1360, height: 620 } });
    page.setDefaultTimeout(300_000);
  }, slow.timeout);
  afterAll(async () => {
    ended.abort();
    await browser?.close();
  });

  async function runCell(code: string) {
    await page.locator('.jp-Cell .cm-content').last().fill(code);
    await page.keyboard.press('Shift+Enter');
  }

  it("is created and opened in the dashboard, with the user's own login", async () => {
    const dashboard = cluster.start(builtCommand('dashboard', kubeconfig('analyst')), {
      cancelSignal: ended.signal,
      timeout: 0,
    });
    dashboard.catch(() => {});
    await page.goto(/http\S+/.exec(await new Lines(dashboard).next())![0]);
    await page.getByRole('link', { name: 'Catalog' }).click();
    await page.getByRole('link', { name: 'Create from notebook' }).click();
    await page.getByLabel('Target namespace').fill('analyst');
    await page.getByRole('button', { name: 'Create', exact: true }).click();
    await until(async () => {
      writeFileSync(`${cluster.home}/ca.crt`, await gantry('certificate root'));
      expect(await statusOf('/api')).toBe('200');
    }, 240_000);
    await page.getByRole('button', { name: 'Open notebook' }).click();
    await page.locator('.jp-LauncherCard[data-category=Notebook]').click();
    await page.getByText('| Idle').waitFor();
    await page.getByRole('button', { name: 'No', exact: true }).click();
  });

  it("runs Spark's executors in the user's queue, on the shared data set", async () => {
    await runCell(cell);
    await page
      .locator('.jp-OutputArea')
      .getByText(/north\| +1234/)
      .waitFor({ timeout: 600_000 });
    if (process.env['SCREENSHOT']) await page.screenshot({ path: process.env['SCREENSHOT'] });
    expect(
      await cluster.field(
        '.items[*].spec.priorityClassName',
        'pods',
        '-n',
        'analyst',
        '-l',
        'spark-role=executor',
      ),
    ).toBe('batch');
    expect(await gantry('get queue analysts -o jsonpath={.status}')).toContain('"500m"');
  });

  it('admits no other user', async () => {
    const ticket = (account: string, user: string) =>
      kubectl(`create token ${account} --audience=login:${host} ${kubeconfig(user)}`);
    const logIn = (token: string) => statusOf('/login', '-d', `ticket=${token}`);
    expect(await logIn(await ticket('notebook', 'analyst'))).toBe('200');
    await expect(ticket('notebook -n analyst', 'other')).rejects.toThrow('forbidden');
    for (const token of [
      await ticket('default', 'other'),
      await kubectl('create token notebook -n analyst'),
      'x',
    ])
      expect(await logIn(token)).toBe('403');
    expect(await statusOf('/api/contents')).toBe('403');
    expect(await statusOf('/api/contents?token=', '-H', 'Authorization: token ')).toBe('403');
    expect(await gantry('logs job/notebook -n analyst')).not.toMatch(/token=\w/);

    const cookies = (await page.context().cookies(`https://${host}`)).map(
      ({ name, value }) => `${name}=${value}`,
    );
    const from = (origin: string) =>
      statusOf('/lab', '-b', cookies.join('; '), '-H', `Origin: https://${origin}`);
    expect([await from(host), await from('notebook.other.lab.example')]).toEqual(['200', '302']);
  });

  it('stops when its last cell has finished, and starts at the next visit with its files and its login', async () => {
    await runCell(
      'import pathlib, time; print(6 * 7, "started"); time.sleep(120); pathlib.Path("result.txt").touch()',
    );
    await page.getByText('42 started').waitFor();
    page.on('dialog', (dialog) => void dialog.accept());
    await page.goto('about:blank');
    await gantry('app sync notebook --set idleMinutes=1', kubeconfig('analyst'));
    await until(async () => expect(await gantry('get tasks -n analyst -o name')).toBe(''));
    expect(await gantry('app list -n analyst')).not.toMatch(/Unavailable|Degraded/);
    await page.goto(`https://${host}/lab`);
    await page.getByText('result.txt', { exact: true }).waitFor();
  });
});
