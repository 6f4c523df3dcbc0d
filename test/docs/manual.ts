/** Lists the Markdown documents of the project, and extracts their code blocks, prose and headings. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { folderGuides, root } from '../structure/source-tree.ts';

const markdownFilesIn = (folder: string, recursive: boolean): string[] =>
  readdirSync(join(root, folder), { recursive, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => join(folder, file));

export const documents = [
  ...markdownFilesIn('.', false),
  ...markdownFilesIn('docs', true),
  ...folderGuides,
  ...['bench', 'release', 'test'].map((folder) => `${folder}/README.md`),
];

export interface CodeBlock {
  language: string;
  code: string;
  /** The line of the opening fence, counted from 1. */
  line: number;
}

/** Matches a fenced code block. A block inside a list item is indented. */
const fenced = /^( *)```(\w*)\n([\s\S]*?)^\1```$/gm;

export function codeBlocksIn(text: string): CodeBlock[] {
  return [...text.matchAll(fenced)].map(({ 1: indent = '', 2: language = '', 3: code = '', index }) => ({
    language,
    code: code.replace(new RegExp(`^${indent}`, 'gm'), ''),
    line: text.slice(0, index).split('\n').length,
  }));
}

export const withoutCodeBlocks = (text: string): string => text.replace(fenced, '');

export function headingsIn(text: string): string[] {
  return [...withoutCodeBlocks(text).matchAll(/^#+ (.+)$/gm)].map(([, title = '']) => title);
}
