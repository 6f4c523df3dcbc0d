/**
 * Tests plugins loaded from a user's file. They apply like built-in plugins, and a failing one is disabled
 * while scheduling continues.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ClassIndex } from '../../../scheduler/core/class-index.ts';
import { defaultPlugins, Profile } from '../../../scheduler/core/profile.ts';
import { scheduleTask } from '../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { loadUserPlugins, UserPlugins } from '../../../scheduler/user-plugins/load-plugins.ts';
import { CoreCluster, nodeOf, type TestTaskOptions, taskOf } from '../core-cluster.ts';

const scratch = mkdtempSync(join(tmpdir(), 'gantry-plugins-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function clusterWith(plugins: UserPlugins, cluster: CoreCluster) {
  const profile = new Profile([...defaultPlugins, ...plugins.entries]);
  const failures: string[] = [];
  plugins.onFailure(({ plugin, message }) => {
    failures.push(`${plugin}: ${message}`);
    cluster.state.invalidateResults();
  });
  const index = new ClassIndex(profile, cluster.state.snapshot);
  const decide = (words: TestTaskOptions = {}): string => {
    const task = profile.sign(schedulingTask(taskOf('asked', words)));
    const decision = index.schedule(task);
    expect(decision).toEqual(scheduleTask(profile, cluster.state.snapshot, task));
    return decision.node ?? decision.explanation.message;
  };
  return { decide, failures };
}

const of = (source: string): UserPlugins => new UserPlugins(`module.exports = ${source};`, 'plugins.js');

describe('user plugins', () => {
  it('the example filters, scores and explains its rejections', async () => {
    const plugins = await loadUserPlugins('docs/examples/scheduler-plugins.ts');
    const cluster = new CoreCluster({
      a: {},
      b: { labels: { energy: 'solar' } },
      c: { labels: { 'licences/matlab': '' } },
    });
    const { decide } = clusterWith(plugins, cluster);
    expect(decide()).toBe('b');
    expect(decide({ labels: { licence: 'matlab' } })).toBe('c');
    expect(decide({ labels: { licence: 'abaqus' } })).toBe(
      '0/3 nodes are available: 3 without a licence for abaqus',
    );
    cluster.state.setNode(nodeOf('a', { labels: { 'licences/abaqus': '' } }));
    expect(decide({ labels: { licence: 'abaqus' } })).toBe('a');
  });

  it('a plugin that reads free resources is called again whenever they change', () => {
    const plugins = of(`{
      name: 'Half', readsFree: true,
      filter: (task, { allocatable, free }) => free.cpu > allocatable.cpu / 2 ? undefined : 'half full',
    }`);
    const cluster = new CoreCluster({ a: {}, b: {} });
    const { decide } = clusterWith(plugins, cluster);
    expect(decide()).toBe('a');
    cluster.run('one', 'a', { requests: { cpu: '2' } }).run('two', 'b', { requests: { cpu: '3' } });
    expect(decide()).toBe('0/2 nodes are available: 2 half full');
    cluster.state.removeTask('uid-of-two');
    expect(decide()).toBe('b');
  });

  it('CommonJS is loaded directly, and ES modules are bundled', async () => {
    const plugin = "{ name: 'Only', filter: (task, node) => (node.name === 'b' ? undefined : 'not it') }";
    for (const [name, source] of [
      ['plain.cjs', `module.exports = ${plugin};`],
      ['plain.mjs', `export default ${plugin};`],
      ['plain.js', `export default [${plugin}];`],
    ] as const) {
      const file = join(scratch, name);
      writeFileSync(file, source);
      expect(clusterWith(await loadUserPlugins(file), new CoreCluster({ a: {}, b: {} })).decide()).toBe('b');
    }
  });

  it('the error for a missing file names the file', async () => {
    for (const name of ['absent.cjs', 'absent.ts'])
      await expect(loadUserPlugins(join(scratch, name))).rejects.toThrow(name);
  });

  it('a TypeScript plugin can import another file', async () => {
    writeFileSync(join(scratch, 'names.ts'), "export const wanted: string = 'b';\n");
    const file = join(scratch, 'plugins.ts');
    writeFileSync(
      file,
      "import { wanted } from './names.ts';\n" +
        "export default { name: 'Only', filter: (_t: unknown, node: { name: string }) => node.name === wanted ? undefined : 'not it' };\n",
    );
    expect(clusterWith(await loadUserPlugins(file), new CoreCluster({ a: {}, b: {} })).decide()).toBe('b');
  });

  it.each([
    ['that does not parse', 'export default {', /plugins.ts/],
    ['that throws when it is read', "throw new Error('bang');", /bang/],
    ['that loops when it is read', 'for (;;);', /timed out/],
    ['without a plugin in it', 'export default { name: "Idle" };', /filter\(\) or score\(\)/],
  ])('a file %s is rejected with the cause', async (_name, text, problem) => {
    const file = join(scratch, 'plugins.ts');
    writeFileSync(file, text);
    await expect(loadUserPlugins(file)).rejects.toThrow(problem);
  });
});

describe('a plugin that', () => {
  it.each([
    ['throws', "() => { throw new Error('bang'); }", /Bad: bang/],
    ['loops', '() => { for (;;); }', /Bad: .*timed out/],
    ['refuses with no reason', '() => 7', /must return a non-empty reason or undefined/],
    ['reaches for the process', '() => process.exit(1)', /process is not defined/],
  ])('%s is disabled, and the other plugins keep working', (_name, filter, problem) => {
    const plugins = of(`[
      { name: 'Bad', filter: ${filter} },
      { name: 'Good', filter: (task, node) => node.name === 'b' ? undefined : 'not b' },
    ]`);
    const { decide, failures } = clusterWith(plugins, new CoreCluster({ a: {}, b: {} }));
    expect([decide(), decide()]).toEqual(['b', 'b']);
    expect(failures).toHaveLength(1);
    expect(failures[0]).toMatch(problem);
  });

  it('fails no longer rejects the tasks that it rejected earlier', () => {
    const plugins = of(`{ name: 'Bad', filter: (task, node) => {
      if (task.labels.odd) throw new Error('odd');
      return 'never';
    } }`);
    const { decide, failures } = clusterWith(plugins, new CoreCluster({ a: {} }));
    expect(decide()).toContain('1 never');
    expect(decide({ labels: { odd: 'yes' } })).toBe('a');
    expect(decide()).toBe('a');
    expect(failures).toEqual(['Bad: odd']);
  });

  it('scores above 100 is disabled', () => {
    const { decide, failures } = clusterWith(
      of("{ name: 'Loud', score: () => 1000 }"),
      new CoreCluster({ a: {}, b: {} }),
    );
    expect(decide()).toBe('a');
    expect(failures[0]).toContain('must return a number from 0 to 100');
  });

  it("modifies its arguments does not affect the scheduler's state", () => {
    const plugins = of(
      "{ name: 'Vandal', score: (task, node) => { node.labels.zone = 'x'; task.requests.cpu = 0; return 1; } }",
    );
    const cluster = new CoreCluster({ a: { labels: { zone: 'a' } } });
    expect(clusterWith(plugins, cluster).decide({ requests: { cpu: '1' } })).toBe('a');
    expect(cluster.state.snapshot.labels[0]).toMatchObject({ zone: 'a' });
  });
});
