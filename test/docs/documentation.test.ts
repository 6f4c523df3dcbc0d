/** Checks that the links, commands and flags in the documentation exist. */
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { benchmarks } from '../../bench/catalogue.ts';
import type { CommandRow } from '../../cli/command.ts';
import { commandTable } from '../../cli/command-table.ts';
import { globalFlags } from '../../cli/program.ts';
import { anchor } from '../../docs/generator/markdown.ts';
import { parseManifests } from '../../operations/apply/manifest.ts';
import { root, textOf } from '../structure/source-tree.ts';
import { documents, headingsIn, withoutCodeBlocks } from './manual.ts';

describe.each(documents)('%s', (document) => {
  const text = textOf(document);

  it('has no broken links', () => {
    expect(linksIn(text).filter((target) => !isValidLink(target, document))).toEqual([]);
  });

  it('wraps its prose at about 110 columns', () => {
    const lines = withoutCodeBlocks(text).split('\n');
    const prose = lines
      .filter((line) => !/^\s*[|#]/.test(line))
      .map((line) => line.replace(/\]\(\S+\)/g, ']'));
    expect(prose.filter((line) => line.length > 120)).toEqual([]);
  });

  it('mentions only commands and flags that exist', () => {
    expect(commandsIn(text).filter((words) => !isKnown(words))).toEqual([]);
  });
});

it('the check finds many commands in the documents', () => {
  expect(documents.flatMap((document) => commandsIn(textOf(document))).length).toBeGreaterThan(30);
});

it('bench/README.md lists every benchmark', () => {
  const list = textOf('bench/README.md').split('\n## ')[0];
  expect(benchmarks.size).toBeGreaterThan(10);
  expect([...benchmarks.keys()].filter((name) => !list?.includes(`\`${name}\``))).toEqual([]);
});

it('no two example manifests define the same object', () => {
  const objects = readdirSync(join(root, 'manifests')).flatMap((file) =>
    parseManifests(Buffer.from(textOf(`manifests/${file}`)), file).map(
      ({ object: { kind, metadata } }) => `${kind} ${metadata.namespace ?? 'default'}/${metadata.name}`,
    ),
  );
  expect(objects.filter((name, at) => objects.indexOf(name) !== at)).toEqual([]);
});

function linksIn(text: string): string[] {
  return [...withoutCodeBlocks(text).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target);
}

function isValidLink(target: string, document: string): boolean {
  if (/^https?:/.test(target)) return true;
  const [path = '', fragment] = target.split('#');
  const file = path === '' ? document : join(dirname(document), path);
  if (!existsSync(join(root, file))) return false;
  return fragment === undefined || headingsIn(textOf(file)).map(anchor).includes(`#${fragment}`);
}

/** Extracts `gantry …` commands from code lines and inline code, without trailing comments. */
function commandsIn(text: string): string[] {
  return [...text.matchAll(/(?:^|`|\$ )(?:\.\/)?gantry ([a-z][^`\n]*)/gm)].map(([, words = '']) =>
    words.replace(/\s+(#|&&|\||←).*$/, '').trim(),
  );
}

function isKnown(command: string): boolean {
  const words = command.split(/\s+/);
  const row =
    commandTable.find(({ name }) => `${words.join(' ')} `.startsWith(`${name} `)) ??
    commandTable.find(({ name, isDefault }) => isDefault && name.startsWith(`${words[0]} `));
  const own = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  const flags = own.flatMap((word) => /^--[\w-]+/.exec(word)?.[0] ?? []);
  return row !== undefined && flags.every((flag) => hasFlag(row, flag));
}

function hasFlag({ flags = [] }: CommandRow, flag: string): boolean {
  return [...flags, ...globalFlags].some(({ flags: forms }) => forms.split(/[ ,]+/).includes(flag));
}
