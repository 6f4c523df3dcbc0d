import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  type ChoiceEnvironment,
  clusterToStart,
  existingClusterName,
} from '../../../cluster/local/select-cluster.ts';

let environment: ChoiceEnvironment;
beforeEach(() => {
  const home = mkdtempSync(join(tmpdir(), 'gantry-chosen-'));
  environment = { home, kubeconfigs: [join(home, 'config')] };
});
afterEach(() => rmSync(environment.home, { recursive: true }));

function clusters(names: readonly string[], current: string): void {
  for (const name of names) {
    mkdirSync(join(environment.home, '.gantry', name), { recursive: true });
    writeFileSync(join(environment.home, '.gantry', name, 'cluster.json'), '{}');
  }
  writeFileSync(join(environment.home, 'config'), JSON.stringify({ 'current-context': current }));
}

it.each([
  ['the default one, if it is there', ['a', 'dev'], 'gantry-a', 'dev'],
  ['else that of the current context', ['a', 'b'], 'gantry-b', 'b'],
  ['else the only one', ['a'], 'work', 'a'],
  ['else the default one, which is said to be missing', ['a', 'b'], 'work', 'dev'],
])('without --name, the selected cluster is %s', async (_fact, names, current, chosen) => {
  clusters(names, current);
  expect(await existingClusterName({}, environment)).toBe(chosen);
  expect(await clusterToStart({}, environment)).toBe('dev');
});

it('--context selects its local cluster', async () => {
  clusters(['a', 'dev'], '');
  expect(await existingClusterName({ context: 'gantry-a' }, environment)).toBe('a');
  await expect(existingClusterName({ context: 'work' }, environment)).rejects.toThrow(
    'not belong to a local cluster',
  );
  await expect(existingClusterName({ name: 'a', context: 'gantry-a' }, environment)).rejects.toThrow(
    'specify only one',
  );
});
