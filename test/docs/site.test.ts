// @module-tag release
/** Builds the documentation site with its documented command, and reads it from the disk in Chromium. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { anchor } from '../../docs/generator/markdown.ts';
import { startBrowser } from '../kit/browser.ts';
import { withRegistries } from '../kit/isolated-network.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { root, textOf } from '../structure/source-tree.ts';
import { documents, headingsIn } from './manual.ts';

const site = pathToFileURL(join(root, 'site/dist/')).href;

beforeAll(() => withRegistries(['npm', '--prefix', 'site', 'run', 'build'], { cwd: root }));

test('every page of the manual is in the site, with the anchors that GitHub gives it', () => {
  for (const document of documents.filter((path) => path.startsWith('docs/'))) {
    const html = textOf(
      document.replace('docs/', 'site/dist/').replace('README', 'index').replace(/md$/, 'html'),
    );
    const anchors = new Set([...html.matchAll(/<h\d id="(.*?)"/g)].map(([, id]) => `#${id}`));
    expect(
      headingsIn(textOf(document)).filter((heading) => !anchors.has(anchor(heading))),
      document,
    ).toEqual([]);
  }
});

test('the build fails for broken links, anchors and titles, and leaves no site', async () => {
  const repository = mkdtempSync(join(tmpdir(), 'gantry-site-'));
  onTestFinished(() => rmSync(repository, { recursive: true }));
  const files = {
    'docs/README.md': '# Manual\n\n## Guides\n\n- [enerated by npm](a.md)\n- [B](b.md)\n- [A](c.md)\n',
    'docs/a.md': `# A\n\n## Use\n\n## Use\n\n{{ braces }} [ok](#use-1) [ok](../app.yaml) [x](gone.md) [x](c.md#gone)
![x](https://example.invalid/a.png) <a href="raw.html">x</a>`,
    'docs/b.md': '_Generated._\n\n# B\n',
    'docs/c.md': '# A\n\n# Again\n',
    'docs/unlisted.md': '# Unlisted\n',
    'app.yaml': 'kind: Job\n',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(repository, path)), { recursive: true });
    writeFileSync(join(repository, path), text);
  }
  const { exitCode, stderr } = await execa(process.execPath, [join(root, 'site/build.js'), repository], {
    reject: false,
  });
  expect(stderr.split('\n').sort()).toEqual([
    'error: a.html links to c.html#gone, but c.html has no such heading',
    'error: a.html links to raw.html, which is not in the site',
    'error: a.html loads https://example.invalid/a.png from another host; add the file to the repository',
    'error: docs/README.md calls docs/a.md "enerated by npm", but its title is "A"',
    'error: docs/a.md links to gone.md, which is not in the repository',
    'error: docs/b.md must start with its title, as in "# Title"',
    'error: docs/c.md has more than one title',
    'error: docs/c.md has the same title as docs/a.md: "A"',
    'error: docs/unlisted.md is not in the navigation; list it in docs/README.md, or in the README.md of its folder',
  ]);
  expect(exitCode).toBe(1);
  expect(existsSync(join(repository, 'site/dist'))).toBe(false);
});

test('the lockfile records no download addresses', () => {
  expect(readFileSync(join(root, 'site/package-lock.json'), 'utf8')).not.toContain('"resolved"');
});

describe('in a browser', needs(program('chromium')), () => {
  let browser: Browser;
  let page: Page;
  const problems: string[] = [];
  const open = (url: string) => page.goto(site + url);
  const firstResult = () => page.locator('.results a').first();

  beforeAll(async () => {
    browser = await startBrowser();
    page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
    page.on(
      'request',
      (request) => request.url().startsWith(site) || problems.push(`requested ${request.url()}`),
    );
    page.on('requestfailed', (request) => {
      // The browser aborts the request for a page's icon when the test leaves the page.
      const error = request.failure()?.errorText;
      if (error !== 'net::ERR_ABORTED') problems.push(`could not load ${request.url()}: ${error}`);
    });
    page.on('pageerror', (error) => problems.push(error.message));
  });
  afterEach(() => expect(problems.splice(0)).toEqual([]));
  afterAll(() => browser.close());

  test('the navigation has the sections and pages of docs/README.md', async () => {
    const index = textOf('docs/README.md');
    await open('index.html');
    expect(await page.locator('.sidebar summary').allTextContents()).toEqual(
      [...index.matchAll(/^## (.+)\n\n\|/gm)].map(([, title]) => title),
    );
    expect(await page.locator('.sidebar a').allTextContents()).toEqual(
      [...index.matchAll(/^\| \[(.+?)\]/gm)].map(([, title]) => title!.replaceAll('`', '')),
    );
  });

  test('a search leads to the section, and the back button to the results', async () => {
    await open('reference/api/job.html');
    await page.keyboard.press('/');
    await page.keyboard.type('rotate the cluster CA\n');
    await page.waitForURL(/search\.html/);
    await firstResult().click();
    await page.waitForURL(`${site}security/credentials.html#rotate-the-cluster-ca`);
    await page.goBack();
    expect(await firstResult().textContent()).toBe('Rotate the cluster CA');
  });

  test.each([
    ['CrashLoopBackOff', 'operations/troubleshooting.html'],
    ['how do I add a node', 'operations/nodes.html'],
    ['gang sched', 'scheduling/gang-scheduling.html'],
    ['netwrok policy', 'networking/network-policies.html'],
  ])('a search for %s finds %s first', async (query, url) => {
    await open('search.html');
    await page.getByRole('searchbox').fill(query);
    expect(await firstResult().getAttribute('href')).toContain(url);
  });

  test('images, diagrams and linked files outside docs/ are shown', async () => {
    await open('operations/dashboard.html');
    expect(await page.evaluate('document.querySelector("main img").naturalWidth')).toBeGreaterThan(0);
    await open('scheduling/queues.html');
    await page.locator('main a[href$="16-queues.yaml.html"]').first().click();
    await page.waitForURL(/repository\/manifests/);
    expect(await page.locator('pre').textContent()).toBe(textOf('manifests/16-queues.yaml'));
    await open('repository/ARCHITECTURE.html');
    await page.locator('figure > svg').first().waitFor();
    await page.locator('.language-mermaid').last().waitFor({ state: 'detached' });
  });

  test('a narrow window has a menu, and does not scroll sideways', async () => {
    await page.setViewportSize({ width: 360, height: 700 });
    for (const url of [
      'index.html',
      'search.html?q=annotation',
      'reference/cli.html',
      'reference/api/task.html',
    ]) {
      await open(url);
      expect(await page.evaluate('document.documentElement.scrollWidth'), url).toBeLessThanOrEqual(360);
    }
    expect(await page.locator('.sidebar').isVisible()).toBe(false);
    await page.getByRole('button', { name: 'Menu' }).click();
    expect(await page.locator('.sidebar [aria-current]').isVisible()).toBe(true);
  });
});
