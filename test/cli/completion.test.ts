import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Secret } from '../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
  const configMap = (name: string) =>
    JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } });
  await line.gantry('create -f -', { stdin: `${configMap('blue')}\n---\n${configMap('green')}` });
});
afterAll(() => line.stop());

/** Returns the tab completions for a command line whose last word is incomplete. */
async function offered(...words: string[]): Promise<string[]> {
  const { code, out, err } = await line.gantry(['__complete', ...words]);
  expect({ code, err }).toEqual({ code: 0, err: '' });
  return out.split('\n').slice(0, -1);
}

describe('completion', () => {
  it.each([
    [['po'], ['port-forward']],
    [
      ['image', 'p'],
      ['pull', 'prune'],
    ],
    [['up', '--dr'], ['--driver']],
    [['up', '--driver', 'un'], ['unconfined']],
    [['get', 'config'], ['configmaps']],
    [
      ['get', 'configmap', ''],
      ['blue', 'green'],
    ],
    [['get', '-o', 'yaml', 'cm', 'g'], ['green']],
    [['describe', 'cm/b'], ['cm/blue']],
    [['get', '-n', 'elsewhere', 'cm', ''], []],
    [['apply', '-f', ''], []],
    [['get', 'nonsense', ''], []],
  ])('after %j offers %j', async (words, expected) => {
    expect(await offered(...words)).toEqual(expected);
  });

  it('offers the names of large objects, which take several pages', async () => {
    const names = [...'abcdefghij'];
    const data = { text: 'x'.repeat(1_000_000) };
    for (const name of names) await line.cluster.client.create(Secret, { metadata: { name }, data });
    expect(await offered('get', 'secret', '')).toEqual(names);
  });

  it('has a script for bash, zsh and fish, and rejects other shells', async () => {
    for (const shell of ['bash', 'zsh', 'fish'])
      expect((await line.gantry(['completion', shell])).out).toContain('__complete');
    expect(await line.gantry(['completion', 'csh'])).toMatchObject({
      code: 2,
      err: expect.stringMatching(/bash, zsh or fish/),
    });
  });
});
