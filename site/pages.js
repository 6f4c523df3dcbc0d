/**
 * Reads the pages of the site: the Markdown files in docs/, and every other file of the repository that a page links
 * to. Source files and folders become pages too, so that no link leaves the site.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, extname, join, relative } from 'node:path/posix';
import { isExternal, renderMarkdown } from './markdown.js';

const isImage = (path) => /\.(png|jpe?g|gif|svg|webp)$/.test(path);

/**
 * Returns `pages` by their path in the repository, the `files` to copy by their URL, and the `problems` of links
 * whose target does not exist.
 */
export function readPages(root) {
  const [pages, files, problems] = [new Map(), new Map(), []];
  const kindOf = (path) => {
    const status = statSync(join(root, path), { throwIfNoEntry: false });
    return status && (status.isDirectory() ? 'folder' : 'file');
  };
  const manual = readdirSync(join(root, 'docs'), { recursive: true }).filter((file) => file.endsWith('.md'));
  // The loop also visits the paths that links add to this set.
  const paths = new Set(manual.sort().map((file) => join('docs', file)));
  for (const path of paths) {
    const isFolder = kindOf(path) === 'folder';
    const url = urlOf(path, isFolder);
    const targets = new Map();
    const resolveLink = (link) => {
      if (isExternal(link) || link.startsWith('#')) return link;
      const [file, fragment] = link.split('#');
      const target = join(isFolder ? path : dirname(path), decodeURI(file)).replace(/\/$/, '');
      const kind = target.startsWith('..') ? undefined : kindOf(target);
      if (!kind) {
        problems.push(`${path} links to ${link}, which is not in the repository`);
        return '';
      }
      const targetUrl = urlOf(target, kind === 'folder');
      if (isImage(target)) files.set(targetUrl, target);
      else paths.add(target);
      targets.set(link, target);
      return encodeURI(relative(dirname(url), targetUrl)) + (fragment ? `#${fragment}` : '');
    };
    const rendered = renderMarkdown(markdownOf(root, path, isFolder), resolveLink);
    const links = rendered.links.map((each) => ({ ...each, target: targets.get(each.link) }));
    pages.set(path, { ...rendered, links, path, url });
  }
  return { pages, files, problems };
}

function urlOf(path, isFolder) {
  const url = path.startsWith('docs/') ? path.slice('docs/'.length) : `repository/${path}`;
  if (isImage(path)) return url;
  if (isFolder) return `${url}/files.html`;
  return `${url.replace(/(^|\/)README\.md$/, '$1index').replace(/\.md$/, '')}.html`;
}

function markdownOf(root, path, isFolder) {
  if (isFolder) {
    const names = readdirSync(join(root, path)).filter((name) => !/^(\.|node_modules$|dist$)/.test(name));
    return `# \`${path}/\`\n\n${names.map((name) => `- [\`${name}\`](<${name}>)`).join('\n')}`;
  }
  const text = readFileSync(join(root, path), 'utf8');
  if (path.endsWith('.md')) return text;
  const fence = '`'.repeat(Math.max(2, ...(text.match(/`+/g) ?? []).map(({ length }) => length)) + 1);
  const code = `${fence}${extname(path).slice(1)}\n${text.trimEnd()}\n${fence}`;
  return `# \`${basename(path)}\`\n\nThis is the file \`${path}\` of Gantry's repository.\n\n${code}`;
}
