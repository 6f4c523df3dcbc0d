/**
 * Builds the search index, with one entry for each section of a page. The index is a script, because a browser does
 * not let a page on the disk fetch JSON.
 */
import MiniSearch from 'minisearch';
import './assets/search-options.js';
import { pagesIn } from './navigation.js';

/** A guide ranks above the reference for the same words, and above design records and contributors' guides. */
function weightOf(path) {
  if (!path.startsWith('docs/') || path.startsWith('docs/design/')) return 0.2;
  return /^docs\/(reference\/api\/|benchmarks|README|operations\/upgrade-notes)/.test(path) ? 0.5 : 1;
}

export function searchIndexScript(pages, navigation) {
  const areas = new Map();
  for (const section of navigation)
    for (const { page, children } of section.entries) {
      areas.set(page, section.title);
      for (const child of pagesIn(children)) areas.set(child, page.title);
    }
  const entries = [...pages.values()]
    .filter(({ path }) => path.endsWith('.md'))
    .flatMap((page) =>
      page.sections.map(({ id, heading, level, text, code }, at) => ({
        url: level === 1 ? page.url : `${page.url}#${id}`,
        area: areas.get(page),
        title: page.title,
        heading,
        // A heading that has only subsections gets the text of the first.
        text: (`${text}${code}` || (page.sections[at + 1]?.text ?? '')).replace(/\s+/g, ' '),
        weight: weightOf(page.path) * (level === 1 ? 2 : 1),
      })),
    );
  const index = new MiniSearch(globalThis.searchOptions);
  index.addAll(entries.map((entry, id) => ({ ...entry, id })));
  // Browsers parse JSON faster than an object literal.
  return `globalThis.searchData = JSON.parse(${JSON.stringify(JSON.stringify({ entries, index }))});\n`;
}
