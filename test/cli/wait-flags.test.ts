import { expect, test } from 'vitest';
import { commandTable } from '../../cli/command-table.ts';
import type { CliEnvironment } from '../../cli/context.ts';
import { runProgram } from '../../cli/program.ts';

/** Returns what the command's function receives, or the exit code if the command line is rejected. */
async function parsed(line: string): Promise<object | number> {
  let received: object | undefined;
  const record = async (_context: unknown, args: string[], { wait, timeout }: Record<string, unknown>) => {
    received = { args, wait, timeout };
    return 0;
  };
  const rows = commandTable.map((row) => ({ ...row, load: async () => record }));
  const world = { io: { out: () => {}, err: () => {} }, env: {} } as unknown as CliEnvironment;
  const code = await runProgram(rows, line.split(' '), world);
  return received ?? code;
}

test.each([
  ['up --timeout 2m', { timeout: '2m' }],
  ['up --wait 2m', { timeout: '2m' }],
  ['up --wait --timeout 2m', { timeout: '2m' }],
  ['up --wait 120', { timeout: '120' }],
  ['server --wait', { timeout: '60s' }],
  ['join https://s1:6443 --token t --wait 90', { args: ['https://s1:6443'], timeout: '90' }],
  ['storage enable --wait=1s', { timeout: '1s' }],
  ['storage enable --wait 0', { timeout: '1ms' }],
  ['apply -f x --wait', { wait: true }],
  ['apply --wait 1m30s -f x', { wait: true, timeout: '1m30s' }],
  ['-n shop apply -f x --wait=5m', { wait: true, timeout: '5m' }],
  ['apply -f x --wait=false', {}],
  ['trigger --wait cronjob/report', { args: ['cronjob/report'], wait: true }],
  ['trigger cronjob --wait 2024', { args: ['cronjob', '2024'], wait: true }],
  ['trigger cronjob/report --wait 5m', { args: ['cronjob/report'], wait: true, timeout: '5m' }],
  ['delete job/web --wait', { args: ['job/web'], wait: true }],
  ['delete job/web --wait=false', { args: ['job/web'], wait: false }],
  ['rollout status job/web --wait 5m', { args: ['job/web'], timeout: '5m' }],
  ['lock a --wait 1m -- helm --wait 5m', { args: ['a', 'helm', '--wait', '5m'], wait: true, timeout: '1m' }],
])('gantry %s is parsed as %j', async (line, expected) => {
  expect(await parsed(line)).toEqual({ args: [], ...expected });
});

test.each(['get jobs --wait', 'up --wait=false'])('gantry %s is a usage error', async (line) => {
  expect(await parsed(line)).toBe(2);
});

test('--wait takes no value in the command table, and comes with --timeout', () => {
  for (const { flags = [] } of commandTable) {
    const forms = flags.map((flag) => flag.flags);
    expect(forms.filter((form) => form.startsWith('--wait '))).toEqual([]);
    if (forms.includes('--wait') || forms.includes('--no-wait'))
      expect(forms).toContain('--timeout <duration>');
  }
});
