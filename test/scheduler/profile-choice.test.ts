import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { chooseProfile } from '../../scheduler/profile-choice.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-profile-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function fileOf(text: string): string {
  const file = join(scratch, 'profile.yaml');
  writeFileSync(file, text);
  return file;
}

const weightsOf = async (profile: string): Promise<Record<string, number>> => {
  const { scorers } = (await chooseProfile({ profile })).profile;
  return Object.fromEntries(scorers.map(({ plugin, weight }) => [plugin.name, weight]));
};

it('the example profile changes weights and loads the plugins next to it', async () => {
  const { profile } = await chooseProfile({ profile: 'docs/examples/scheduler-profile.yaml' });
  expect(profile.filters.map(({ name }) => name)).toEqual(expect.arrayContaining(['Licences', 'Headroom']));
  expect(await weightsOf('docs/examples/scheduler-profile.yaml')).toMatchObject({
    ImageLocality: 3,
    JobSpreading: 1,
    Sunny: 5,
  });
});

it("weight 0 disables a plugin's score but not its filter", async () => {
  const { profile } = await chooseProfile({ profile: fileOf('weights: {TaintToleration: 0}') });
  expect(profile.filters.map(({ name }) => name)).toContain('TaintToleration');
  expect(profile.scorers.map(({ plugin }) => plugin.name)).not.toContain('TaintToleration');
});

it('a profile can score by a utilization curve', async () => {
  const text =
    'requestedToCapacityRatio: {shape: [{utilization: 0, score: 100}, {utilization: 100, score: 0}]}';
  expect(await weightsOf(fileOf(text))).toMatchObject({ RequestedToCapacityRatio: 1 });
});

it.each([
  ['extends: fastest', 'extends must be one of pack, spread'],
  ['weights: {NodePorts: 1}', 'weights.NodePorts must be named after one of the scoring plugins'],
  ['weights: {BestFit: -1}', 'weights.BestFit must be a non-negative integer'],
  ['wieghts: {}', 'wieghts must be removed'],
  ['requestedToCapacityRatio: {shape: 5}', 'requestedToCapacityRatio.shape must be a list'],
  ['plugins: absent.ts', 'absent.ts'],
  ['[1]', 'the file must be a map'],
])('a file with %s is rejected, and the error names the field', async (text, problem) => {
  await expect(chooseProfile({ profile: fileOf(text) })).rejects.toThrow(problem);
});

it('the error for an unknown profile lists the available ones', async () => {
  await expect(chooseProfile({ profile: 'fast' })).rejects.toThrow(
    'unknown scheduler profile "fast": use pack, spread',
  );
  await expect(chooseProfile({ profile: join(scratch, 'absent.yaml') })).rejects.toThrow('no such file');
});
