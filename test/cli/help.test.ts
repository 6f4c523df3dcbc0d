/** `gantry --help` lists the everyday commands, and the other commands remain easy to find. */
import { expect, it } from 'vitest';
import { commandTable } from '../../cli/command-table.ts';
import type { CliEnvironment } from '../../cli/context.ts';
import { runProgram } from '../../cli/program.ts';

async function gantry(...words: string[]): Promise<{ code: number; out: string; err: string }> {
  const result = { code: -1, out: '', err: '' };
  const io = { out: (text: string) => (result.out += text), err: (text: string) => (result.err += text) };
  // Help needs neither a terminal nor a cluster.
  result.code = await runProgram(commandTable, words, { io, env: {} } as unknown as CliEnvironment);
  return result;
}

const listedIn = (help: string): string[] =>
  help.match(/(?<=^ {2})[a-z][a-z-]*( [a-z-]+)?(?= {2,}\S)/gm) ?? [];
const topLevel = [...new Set(commandTable.map(({ name }) => name.split(' ')[0]))];

it('--help fits in 40 lines of 80 columns, lists only commands that exist, and points to the rest', async () => {
  const { code, out } = await gantry('--help');
  const lines = out.trimEnd().split('\n');
  expect(code).toBe(0);
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(listedIn(out)).toEqual(expect.arrayContaining(['up', 'apply', 'get', 'why', 'logs', 'undo']));
  expect(topLevel).toEqual(expect.arrayContaining(listedIn(out)));
  expect(out).toContain('gantry help --all');
  expect(await gantry('help')).toEqual({ code: 0, out, err: '' });
  expect(await gantry()).toEqual({ code: 2, out: '', err: out });
});

it('help --all describes every command, subcommand and global flag', async () => {
  const { out } = await gantry('help', '--all');
  expect(listedIn(out)).toEqual(commandTable.map(({ name }) => name));
  expect(out).toMatch(/--namespace <name> +namespace.*--version +print/s);
});

it.each(['apply', 'volume', 'volume move', 'top pods'])(
  'help %s is the same as its --help',
  async (command) => {
    const words = command.split(' ');
    const result = await gantry('help', ...words);
    expect(result).toEqual(await gantry(...words, '--help'));
    expect(result.out).toContain(`Usage: gantry ${words[0]} `);
  },
);

it('help refuses an unknown command, and a command together with --all', async () => {
  expect(await gantry('help', 'aply')).toMatchObject({
    code: 2,
    err: expect.stringContaining("unknown command 'aply'"),
  });
  expect(await gantry('help', 'get', '--all')).toMatchObject({ code: 2, out: '' });
});

it('completion and the suggestions for typos know the commands that --help leaves out', async () => {
  expect((await gantry('__complete', '')).out.trimEnd().split('\n')).toEqual(topLevel);
  expect((await gantry('__complete', 'help', 'reb')).out).toBe('rebalance\n');
  expect((await gantry('rebalanse')).err).toContain('Did you mean rebalance?');
});
