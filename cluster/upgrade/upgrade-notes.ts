/**
 * Selects the notes of docs/operations/upgrade-notes.md that apply to a cluster. Its comments say when
 * (docs/contributing/manual.md). The page can come from a later build than this code, so a note is shown
 * whenever its condition cannot be understood or checked.
 */

import { type KindNames, names, systemNamespace } from '../../api/kinds/names.ts';
import { resource } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { listPages } from '../../client/list-pages.ts';
import { isOlder } from '../../lib/versions.ts';

export interface UpgradeNote {
  version: string;
  title: string;
  /** The note's Markdown, without comments. */
  body: string;
  /** The note applies if one of these exists, such as `Job.batch` or `Node[gpu]`. Empty means always. */
  conditions: string[];
  isForDowngrade: boolean;
  unknownMarkers: string[];
}

const lineWidth = 100;
const comment = /<!--([\s\S]*?)-->/g;
const outsideSystemNamespace = `metadata.namespace!=${systemNamespace}`;

/**
 * Field selectors that leave out the objects which Gantry itself creates. Other kinds count in `kube-system` too,
 * because users install add-ons there.
 */
const userObjectSelectors = new Map<KindNames, string>([
  [names.Job, outsideSystemNamespace],
  [names.Task, outsideSystemNamespace],
  [names.Pod, outsideSystemNamespace],
  [names.Service, `${outsideSystemNamespace},metadata.name!=kubernetes`],
]);

/**
 * Returns the notes of the versions after `from` up to `to` that apply to the cluster, as plain text, or `''` if
 * there are none. If `from` is the later version, returns the downgrade notes of the versions that the cluster
 * leaves. Versions may have a build suffix, as in `0.1.0+1a2b3c4`.
 */
export async function notesForCluster(
  client: Pick<Client, 'list'>,
  { text, from, to }: { text: string; from: string; to: string },
): Promise<string> {
  const isDowngrade = isOlder(to, from);
  const [earlier, later] = isDowngrade ? [to, from] : [from, to];
  const candidates = parseUpgradeNotes(text)
    .filter(({ version }) => isOlder(earlier, version) && !isOlder(later, version))
    .filter(({ isForDowngrade }) => isForDowngrade === isDowngrade);
  const met = new Set<string>();
  for (const condition of new Set(candidates.flatMap(({ conditions }) => conditions)))
    if (await mayBeMet(client, condition)) met.add(condition);
  return candidates
    .filter(
      ({ conditions, unknownMarkers }) =>
        unknownMarkers.length > 0 || conditions.length === 0 || conditions.some((each) => met.has(each)),
    )
    .map(({ version, title, body }) => `${withoutMarkup(title)} (${version})\n${plainText(body)}\n`)
    .join('\n');
}

/** Returns the `###` sections below each `##` heading that starts with a version. */
export function parseUpgradeNotes(text: string): UpgradeNote[] {
  return sectionsOf(text.replaceAll('\r\n', '\n'), '## ').flatMap((section) => {
    const version = /^v?(\d+\.\d+\.\d+)/.exec(section.title)?.[1];
    if (!version) return [];
    return sectionsOf(section.body, '### ').map(({ title, body }) => {
      const markers = [...body.matchAll(comment)].map(([, marker = '']) => marker.trim());
      const lists = markers.filter((marker) => marker.startsWith('if:'));
      return {
        version,
        title,
        body: body.replace(comment, '').trim(),
        conditions: lists.flatMap((list) => list.slice('if:'.length).split(',')).map((each) => each.trim()),
        isForDowngrade: markers.includes('downgrade'),
        unknownMarkers: markers.filter((marker) => marker !== 'downgrade' && !lists.includes(marker)),
      };
    });
  });
}

/** Returns undefined if the condition is malformed, or does not name exactly one kind of this build. */
export function parseCondition(condition: string): { kind: KindNames; labelSelector?: string } | undefined {
  const [, name, group, labelSelector] = /^(\w+)(?:\.([\w.-]+))?(?:\[(.+)\])?$/.exec(condition) ?? [];
  const kinds = Object.values(names).filter((each) => each.kind === name && (!group || each.group === group));
  // A kind that is served in several versions has one entry for each, and all of them list the same objects.
  if (new Set(kinds.map((each) => each.group)).size !== 1) return undefined;
  return { kind: kinds[0]!, ...(labelSelector ? { labelSelector } : {}) };
}

async function mayBeMet(client: Pick<Client, 'list'>, condition: string): Promise<boolean> {
  const parsed = parseCondition(condition);
  if (!parsed) return true;
  // A server that lacks the kind responds with NotFound. No other failure shows that the note is irrelevant.
  return hasObject(client, parsed)
    .catch(undefinedIfNotFound)
    .then(Boolean, () => true);
}

async function hasObject(
  client: Pick<Client, 'list'>,
  { kind, labelSelector }: { kind: KindNames; labelSelector?: string },
): Promise<boolean> {
  const parameters = { limit: 1, labelSelector, fieldSelector: userObjectSelectors.get(kind) };
  for await (const { items } of listPages(client, resource(kind), parameters))
    if (items.length > 0) return true;
  return false;
}

/** Splits Markdown at the headings with `prefix`, and drops the text before the first. */
function sectionsOf(text: string, prefix: string): { title: string; body: string }[] {
  const sections: { title: string; body: string }[] = [];
  let isCode = false;
  for (const line of text.split('\n')) {
    if (line.trimStart().startsWith('```')) isCode = !isCode;
    if (!isCode && line.startsWith(prefix))
      sections.push({ title: line.slice(prefix.length).trim(), body: '' });
    else if (sections.length > 0) sections.at(-1)!.body += `${line}\n`;
  }
  return sections;
}

/** Keeps the backticks of code spans, which show where a command ends. */
const withoutMarkup = (text: string): string =>
  text.replace(/`[^`]*`|\[([^\]]*)\]\([^)]*\)|\*\*(.+?)\*\*/g, (code, link, bold) => link ?? bold ?? code);

/** Indents a note and wraps its prose. Code blocks and tables keep their lines. */
function plainText(markdown: string): string {
  const lines = markdown.split(/^ *```.*\n?/m).flatMap((part, at) => {
    if (at % 2 === 1) return part.trimEnd().replace(/^/gm, '  ').split('\n');
    const blocks = part.split(/\n\n+|\n(?=- |\|)/).map((block) => withoutMarkup(block).trim());
    return blocks.flatMap((block) => (block.startsWith('|') ? block : wrapped(block)));
  });
  return lines.map((line) => `  ${line}`).join('\n');
}

/** Wraps a paragraph or a list item. A code span stays on one line, so that it can be copied. */
function wrapped(block: string): string[] {
  const indent = block.startsWith('- ') ? '  ' : '';
  const lines: string[] = [];
  for (const word of block.replace(/\s+/g, ' ').match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(word);
    else if (`  ${last} ${word}`.length > lineWidth) lines.push(indent + word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
