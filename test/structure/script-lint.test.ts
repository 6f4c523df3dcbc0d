// @module-tag ci
/** Lints the shell and Python scripts, which Biome does not read. */
import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tool } from '../e2e/programs/installed.ts';
import { needs } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { root } from './source-tree.ts';

const linters = tool('linters', 'ci');

const filesIn = (folders: string[], extension: string): string[] =>
  folders
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((name) => `${folder}/${name}`),
    )
    .filter((file) => file.endsWith(extension));
const otherFolders = ['cluster', 'docs', 'release', 'test'];

async function findingsOf(program: string, args: string[]): Promise<string> {
  const options = { cwd: root, reject: false, all: true };
  const { all, failed } = await execa(join(linters.path, 'bin', program), args, options);
  return failed ? `${program} failed:\n${all}` : '';
}

const intended = {
  SC1007: '`NAME= command` clears a variable for one command',
  SC2010: 'the scripts list only files that they have named themselves',
  SC2034: 'a sourced file defines variables for its callers',
  SC2046: 'a list of such names is split into words',
  SC2164: 'the caller has set -e',
};
const shellcheck = (...args: string[]): Promise<string> =>
  findingsOf('shellcheck', [
    '--format=gcc',
    '--severity=warning',
    `--exclude=${Object.keys(intended)}`,
    ...args,
  ]);

describe('scripts', needs(linters), () => {
  it.each([...Map.groupBy(filesIn(['catalog'], '.sh'), dirname)])(
    'ShellCheck accepts %s',
    async (folder, files) => {
      // A task finds its template's files in /scripts.
      const taskRoot = scratchPath('gantry-test-scripts-');
      mkdirSync(taskRoot);
      onTestFinished(() => rmSync(taskRoot, { recursive: true }));
      symlinkSync(join(root, folder), join(taskRoot, 'scripts'));
      const shell = basename(folder) === 'notebook' ? 'bash' : 'sh';
      expect(
        await shellcheck('--external-sources', `--source-path=${taskRoot}`, `--shell=${shell}`, ...files),
      ).toBe('');
    },
  );

  it('ShellCheck accepts the other shell scripts', async () => {
    expect(await shellcheck(...filesIn(otherFolders, '.sh'), ...filesIn(['.ci'], ''), 'gantry')).toBe('');
  });

  it('Ruff accepts the Python files', async () => {
    const rules = ['--select=E,F,W,B', '--line-length=120', '--config=builtins=["get_config"]'];
    expect(
      await findingsOf('ruff', [
        'check',
        '--no-cache',
        ...rules,
        ...filesIn(['catalog', ...otherFolders], '.py'),
      ]),
    ).toBe('');
  });
});
