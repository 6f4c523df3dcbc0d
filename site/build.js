/**
 * Builds the manual into a static site with Eleventy: `node build.js [REPOSITORY]` writes REPOSITORY/site/dist.
 * All links are relative and no script fetches anything, so the site also works when it is opened from the disk.
 * If the checks find a problem, the build fails and leaves no site.
 */
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import Eleventy from '@11ty/eleventy';
import { linkProblems, titleProblems } from './checks.js';
import { navigationFor, navigationOf, outlineOf } from './navigation.js';
import { readPages } from './pages.js';
import { searchIndexScript } from './search-index.js';

const root = resolve(process.argv[2] ?? join(import.meta.dirname, '..'));
const output = join(root, 'site/dist');
process.chdir(import.meta.dirname);
rmSync(output, { recursive: true, force: true });

const { pages, files, problems } = readPages(root);
const navigation = navigationOf(pages);
problems.push(...titleProblems(pages, navigation));

const eleventy = new Eleventy('templates', output, {
  configPath: false,
  quietMode: true,
  config(config) {
    config.setIncludesDirectory('layouts');
    config.setDataDeepMerge(false);
    config.addGlobalData('sections', navigationFor(undefined, navigation).sections);
    for (const page of pages.values())
      config.addTemplate(`${page.url}.html`, page.html, {
        layout: 'page.njk',
        permalink: page.url,
        // The manual shows braces that are not meant for a template engine.
        templateEngineOverride: false,
        title: page.title,
        base: '../'.repeat(page.url.split('/').length - 1),
        outline: outlineOf(page),
        hasDiagram: page.hasDiagram,
        ...navigationFor(page, navigation),
      });
  },
});
await eleventy.write();

cpSync('assets', join(output, 'assets'), { recursive: true });
for (const [url, path] of files) cpSync(join(root, path), join(output, url));
bundleLibrary('minisearch', { script: 'dist/umd/index.js', licence: 'LICENSE.txt', as: 'minisearch.js' });
bundleLibrary('@mermaid-js/tiny', { script: 'dist/mermaid.tiny.js', licence: 'LICENSE', as: 'mermaid.js' });
writeFileSync(join(output, 'assets/search-index.js'), searchIndexScript(pages, navigation));

problems.push(...linkProblems(output));
if (problems.length > 0) {
  rmSync(output, { recursive: true, force: true });
  console.error(problems.map((problem) => `error: ${problem}`).join('\n'));
  process.exitCode = 1;
} else console.log(`Open ${join(output, 'index.html')}`);

function bundleLibrary(name, { script, licence, as }) {
  const read = (file) => readFileSync(join('node_modules', name, file), 'utf8');
  const code = read(script).replace(/^\/\/# sourceMappingURL=.*$/m, '');
  writeFileSync(join(output, 'assets', as), `/*! ${name}\n${read(licence)}*/\n${code}`);
}
