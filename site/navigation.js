/**
 * Derives the navigation from docs/README.md: its headings are the sections, and the links that start its table rows
 * are their pages. A listed README.md is itself an index, of the pages in its folder.
 */
import { dirname } from 'node:path/posix';

export const indexPath = 'docs/README.md';

/** Returns `{ title, entries }` for each section. An entry has a `label`, a `page` and its `children`. */
export function navigationOf(pages) {
  const entriesOf = (index) => {
    const listed = index.links.filter(
      ({ isEntry, target }) =>
        isEntry && pages.has(target) && target !== index.path && target.startsWith(`${dirname(index.path)}/`),
    );
    return listed
      .filter(({ target }, at) => listed.findIndex((each) => each.target === target) === at)
      .map(({ label, section, target }) => {
        const page = pages.get(target);
        return { label, section, page, children: target.endsWith('/README.md') ? entriesOf(page) : [] };
      });
  };
  const entries = entriesOf(pages.get(indexPath));
  return [...new Set(entries.map(({ section }) => section))].map((title) => ({
    title,
    entries: entries.filter(({ section }) => section === title),
  }));
}

/** Returns the pages of sections or entries in reading order. */
export const pagesIn = (items) =>
  items.flatMap(({ entries, page, children }) => (entries ? pagesIn(entries) : [page, ...pagesIn(children)]));

/** Returns the template's data for the `current` page, where only the branch that leads to it is expanded. */
export function navigationFor(current, navigation) {
  const linkTo = (page) => page && { title: page.title, url: page.url };
  const itemOf = (entry) => ({
    ...linkTo(entry.page),
    isCurrent: entry.page === current,
    items: pagesIn([entry]).includes(current) ? entry.children.map(itemOf) : [],
  });
  const order = pagesIn(navigation);
  const at = order.indexOf(current);
  return {
    sections: navigation.map(({ title, entries }, position) => ({
      title,
      isOpen: at < 0 ? position === 0 : pagesIn(entries).includes(current),
      items: entries.map(itemOf),
    })),
    previous: linkTo(order[at - 1]),
    next: at >= 0 || current?.path === indexPath ? linkTo(order[at + 1]) : undefined,
  };
}

/** Returns the headings for "On this page". The paths of nested API fields are too many and too long for it. */
export const outlineOf = ({ sections }) =>
  sections.filter(({ level, heading }) => (level === 2 || level === 3) && !/^\w+(\.\w+){2,}$/.test(heading));
