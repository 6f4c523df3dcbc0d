/**
 * Runs the `sh` blocks of the tutorial in one shell. The output of each block must match the `text` block that follows
 * it. In that block, `…` stands for any text, including whole lines.
 */
import { eventuallyPasses } from '../kit/eventually.ts';
import { Shell } from '../kit/shell.ts';
import type { Account } from '../kit/world/account.ts';
import { textOf } from '../structure/source-tree.ts';
import { codeBlocksIn } from './manual.ts';

export interface Step {
  code: string;
  shown: string;
  section: string;
  /** The page and the line. */
  place: string;
}

const pages = ['tutorial', 'tutorial-deploy'].map((name) => `docs/getting-started/${name}.md`);

export const exampleRepository = 'https://git.example.com/you/shop.git';
export const tutorialImages = ['node:26-slim', 'postgres:16'];
export const sharedSection = 'On a shared cluster';

/** Returns the steps of both pages, after replacing each key of `replacements` in them with its value. */
export function tutorialSteps(replacements: Record<string, string>): Step[] {
  return pages.flatMap((page) => {
    const text = Object.entries(replacements).reduce((all, pair) => all.replaceAll(...pair), textOf(page));
    return codeBlocksIn(text).flatMap(({ language, code, line }, index, blocks) => {
      const next = blocks[index + 1];
      const shown = next?.language === 'text' ? next.code : '';
      const heading = text.split('\n', line).findLast((each) => each.startsWith('## '))!;
      return language === 'sh' ? [{ code, shown, section: heading.slice(3), place: `${page}:${line}` }] : [];
    });
  });
}

/** Matches a block that only reads. Such a block is repeated until the cluster has caught up. */
const readOnly = /^(gantry (get|app list)|curl) .*\n$/;

/** Replaces the values that differ between runs, and the padding that depends on them. */
function normalized(output: string): string {
  return output
    .replace(/^remote: .*\n/gm, '')
    .replace(/\b[0-9a-f]{7,8}\b/g, 'ID')
    .replace(/\b\d[\d.]* s\b|\b(\d[\d.]*[ms])+\b/g, 'DURATION')
    .replace(/ +/g, ' ')
    .replace(/ $/gm, '');
}

function patternOf(shown: string): RegExp {
  const literal = normalized(shown).replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
  return new RegExp(`^${literal.replace(/^…\n/gm, '(?:.*\\n)*').replaceAll('…', '.*')}$`);
}

export async function runSteps(shell: Shell, steps: readonly Step[]): Promise<void> {
  for (const { code, place, shown } of steps) {
    const check = async (): Promise<void> => {
      const { output } = await shell.run(['eval', code]);
      if (patternOf(shown).test(normalized(output))) return;
      const { output: log } = await shell.run(['tail', '-n', '30', '../watch.log']);
      throw new Error(`the block at ${place} printed:\n${output}\nand not:\n${shown}\nwatch.log:\n${log}`);
    };
    await (readOnly.test(code) ? eventuallyPasses(check, 120_000) : check());
  }
}

/**
 * Opens a shell that ends with the account's machine. Its `gantry` has a time limit, because several commands on the
 * pages wait without one.
 */
export async function openShell(account: Account): Promise<Shell> {
  const gantry = await account.sh('command -v gantry');
  await account.write({ 'bin/gantry': `#!/bin/sh\nexec timeout 600 ${gantry} "$@"\n` });
  const shell = new Shell(account.enter);
  await shell.run(['eval', 'chmod +x bin/gantry; PATH=$HOME/bin:$PATH']);
  return shell;
}
