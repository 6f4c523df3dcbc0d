/** Checks the titles of the pages, and the links of the finished site. Each function returns its problems as text. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import { isExternal } from './markdown.js';
import { indexPath, pagesIn } from './navigation.js';

export function titleProblems(pages, navigation) {
  const problems = [];
  const listed = new Set(pagesIn(navigation));
  const pathsByTitle = new Map();
  for (const page of pages.values()) {
    const { path, title, sections } = page;
    if (!title) problems.push(`${path} must start with its title, as in "# Title"`);
    if (sections.filter(({ level }) => level === 1).length > 1)
      problems.push(`${path} has more than one title`);
    if (!/^docs\/.*\.md$/.test(path)) continue;
    if (title && pathsByTitle.has(title))
      problems.push(`${path} has the same title as ${pathsByTitle.get(title)}: "${title}"`);
    pathsByTitle.set(title, path);
    if (path !== indexPath && !listed.has(page))
      problems.push(
        `${path} is not in the navigation; list it in ${indexPath}, or in the README.md of its folder`,
      );
  }
  for (const { label, page } of navigation.flatMap(({ entries }) => entries))
    if (page.title && label !== page.title)
      problems.push(`${indexPath} calls ${page.path} "${label}", but its title is "${page.title}"`);
  return problems;
}

/** Reads the written HTML, so it also covers the templates, and HTML that a page contains. */
export function linkProblems(output) {
  const urls = readdirSync(output, { recursive: true }).filter((url) => url.endsWith('.html'));
  const documents = new Map(urls.map((url) => [url, readFileSync(join(output, url), 'utf8')]));
  const problems = new Set();
  for (const [url, html] of documents)
    for (const [, tag, link] of html.matchAll(/<(\w+)\b[^>]*? (?:href|src)="([^"]+)"/g)) {
      if (isExternal(link)) {
        if (tag !== 'a')
          problems.add(`${url} loads ${link} from another host; add the file to the repository`);
        continue;
      }
      const [file, fragment] = link.split('#').map(decodeURIComponent);
      const target = file ? join(dirname(url), file) : url;
      if (!documents.has(target) && !existsSync(join(output, target)))
        problems.add(`${url} links to ${link}, which is not in the site`);
      else if (fragment && !documents.get(target)?.includes(` id="${fragment}"`))
        problems.add(`${url} links to ${link}, but ${target} has no such heading`);
    }
  return [...problems];
}
