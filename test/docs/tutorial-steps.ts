/**
 * Runs the `sh` blocks of the tutorial in one shell. The output of each block must match the `text` block that follows
 * it. In that block, `…` stands for any text, including whole lines.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { shellQuoted } from '../../lib/shell-quote.ts';
import { builtCommand } from '../e2e/built-command.ts';
import { gitEnvironment } from '../kit/git-server.ts';
import { withRegistries } from '../kit/isolated-network.ts';
import type { Shell } from '../kit/shell.ts';
import { textOf } from '../structure/source-tree.ts';
import { codeBlocksIn } from './manual.ts';

const page = textOf('docs/getting-started/tutorial.md');

export const steps = codeBlocksIn(page).flatMap(({ language, code, line }, index, blocks) => {
  const next = blocks[index + 1];
  const section = page
    .split('\n')
    .slice(0, line)
    .findLast((text) => text.startsWith('## '))!
    .slice(3);
  return language === 'sh'
    ? [{ code, line, section, shown: next?.language === 'text' ? next.code : '' }]
    : [];
});

export const sharedSection = 'On a shared cluster';
export const localSections = ['Run it and edit it', 'Start a Git server', 'Clean up'];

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

export async function runSteps(shell: Shell, selected: typeof steps): Promise<void> {
  for (const { code, line, shown } of selected) {
    const check = async (): Promise<void> => {
      const { output } = await shell.run(['eval', code]);
      expect(normalized(output), `the block at line ${line} printed:\n${output}`).toMatch(patternOf(shown));
    };
    await (readOnly.test(code) ? vi.waitFor(check, { timeout: 120_000, interval: 1000 }) : check());
  }
}

/** Puts a `gantry` with a time limit on the PATH, because several commands on the page wait without one. */
export async function prepareShell(
  shell: Shell,
  directory: string,
  env: Record<string, string>,
  command: readonly string[] = builtCommand(),
): Promise<void> {
  await mkdir(join(directory, 'bin'), { recursive: true });
  const script = `#!/bin/sh\nexec timeout 600 ${command.map(shellQuoted).join(' ')} "$@"\n`;
  await writeFile(join(directory, 'bin/gantry'), script, { mode: 0o755 });
  const variables = { ...gitEnvironment, ...env, PATH: `${join(directory, 'bin')}:${process.env['PATH']}` };
  await shell.run(['export', ...Object.entries(variables).map((variable) => variable.join('='))]);
  await shell.run(['cd', directory]);
}

/** Downloads the page's npm package, and returns the variables with which npm finds it without a network. */
export async function cacheNpmPackage(directory: string): Promise<Record<string, string>> {
  const settings = { npm_config_cache: join(directory, 'npm-cache'), npm_config_update_notifier: 'false' };
  const npm = (...args: string[]) => withRegistries(['npm', ...args], { cwd: directory, env: settings });
  await npm('pack', '--dry-run', /^npm pack .* (\S+)$/m.exec(page)![1]!);
  const registry = await npm('config', 'get', 'registry');
  return { ...settings, npm_config_registry: registry, npm_config_offline: 'true' };
}

/** Ends the processes that the page starts in the background, in case the test has stopped before the page does. */
export async function endShell(shell: Shell): Promise<void> {
  // The PID of a process that has exited may now belong to another test.
  const script = `jobs >/dev/null; jobs -p >../jobs; kill $(cat ../jobs)
daemon=$(cat ../git/pid) && grep -qF -- "--base-path=$PWD/" "/proc/$daemon/cmdline" && kill "$daemon"`;
  await shell.run(['eval', script]);
  shell.end();
}
