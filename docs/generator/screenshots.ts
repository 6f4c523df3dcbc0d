/**
 * Takes the dashboard's screenshots in docs/images, on a temporary local cluster. With a directory as its
 * argument, it also saves every page there: healthy and broken, at desktop and phone width. Needs root.
 *
 *   npm run screenshots [-- DIRECTORY]
 */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import {
  breakSampleApp,
  deployBlog,
  deploySampleApp,
  samplePages,
  showPage,
} from '../../test/dashboard/sample-app.ts';
import { LocalCluster } from '../../test/e2e/local-cluster.ts';
import { startBrowser } from '../../test/kit/browser.ts';
import { restartIsolated } from '../../test/kit/isolated-network.ts';

await restartIsolated();

const [directory] = process.argv.slice(2);

async function saveEveryPage(page: Page, state: string): Promise<void> {
  if (directory === undefined) return;
  for (const width of [390, 1360]) {
    await page.setViewportSize({ width, height: 760 });
    for (const [name, address] of Object.entries(samplePages)) {
      await showPage(page, address);
      await page.screenshot({ path: join(directory, `${state}-${width}-${name}.png`), fullPage: true });
    }
  }
}

/** Waits for `text`, which shows that the cluster has reached the state to picture. */
async function saveForManual(page: Page, name: keyof typeof samplePages, text: string): Promise<void> {
  await showPage(page, samplePages[name]);
  await page.getByText(text).first().waitFor();
  await page.screenshot({ path: join(import.meta.dirname, `../images/dashboard-${name}.png`) });
}

async function photograph(cluster: LocalCluster, page: Page): Promise<void> {
  await saveEveryPage(page, 'healthy');
  await page.setViewportSize({ width: 1360, height: 560 });
  await saveForManual(page, 'catalog', 'Patroni');
  await page.setViewportSize({ width: 1360, height: 760 });
  await showPage(page, samplePages.editor);
  const editor = page.getByRole('textbox', { name: 'YAML' });
  await editor.getByText('replicas').click();
  for (const key of ['End', 'Backspace', '2']) await editor.press(key);
  await page.getByRole('button', { name: 'Review changes' }).click();
  await saveForManual(page, 'editor', 'would be created');
  await breakSampleApp(cluster);
  await saveForManual(page, 'overview', 'job/search');
  await page.setViewportSize({ width: 1360, height: 980 });
  await saveForManual(page, 'ingress', 'unknown host postgres');
  await page.setViewportSize({ width: 1360, height: 760 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await saveForManual(page, 'workflow', 'Approve');
  await saveEveryPage(page, 'broken');
}

const cluster = new LocalCluster('screenshots');
const browser = await startBrowser();
try {
  await cluster.up('--nodes', '1');
  await deploySampleApp(cluster);
  await deployBlog(cluster);
  const served = cluster.lines('dashboard');
  try {
    const page = await browser.newPage({ viewport: { width: 1360, height: 760 } });
    page.setDefaultTimeout(90_000);
    await page.goto(/http\S+/.exec(await served.next())![0]);
    await photograph(cluster, page);
  } finally {
    await served.end();
  }
} finally {
  await browser.close();
  await cluster.remove();
}
