import { afterAll, beforeAll, expect, it } from 'vitest';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

it.each([
  ['rebalance --moves 0', '--moves: expected a positive integer'],
  ['rebalance --moves=-3', '--moves: expected a positive integer'],
  ['plan rebalance --moves many', '--moves: expected a positive integer'],
  [
    'rebalance --for luck',
    '--for: unknown objective "luck"; expected one or more of room, spread, pack, even',
  ],
  ['rebalance --for pack,even', '--for: the objectives "pack" and "even" are mutually exclusive'],
  ['rebalance n1', "too many arguments for 'rebalance'"],
  ['plan rebalance n1', 'plan rebalance considers all nodes'],
  ['rebalance -o json', '-o: only json is supported, and it requires --dry-run'],
])('%s is rejected with a reason', async (words, why) => {
  const { code, err } = await line.gantry(words);
  expect(err).toContain(why);
  expect(code).toBe(2);
});

it('an empty cluster has no beneficial moves', async () => {
  const nothing =
    'nothing to move: moving tasks would not improve placement for the objectives room, spread (see --for)\n';
  expect(await line.gantry('plan rebalance')).toEqual({ code: 0, out: nothing, err: '' });
  expect(await line.gantry('rebalance')).toEqual({ code: 0, out: nothing, err: '' });
  expect(JSON.parse((await line.gantry('rebalance --dry-run -o json')).out)).toEqual({ moves: [], held: [] });
});
