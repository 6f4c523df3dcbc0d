import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import { parseTargets } from '../../../operations/objects/target.ts';

let cluster: TestCluster;
let directory: string;
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.stop());
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-discovery-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/**
 * Simulates successive CLI processes that share one discovery cache file. `asked` returns their total number
 * of requests.
 */
function processes() {
  const clock = new VirtualClock();
  const file = join(directory, 'host', 'discovery.json');
  let asked = 0;
  const client = new Proxy<Client>(cluster.client, {
    get: (target, name: keyof Client) => {
      if (name === 'raw') asked++;
      return target[name]?.bind(target);
    },
  });
  return { clock, file, next: () => new Discovery(client, clock, file), asked: () => asked };
}

describe('discovery', () => {
  it('is fetched once, then read from the cache file for ten minutes', async () => {
    const { clock, next, asked } = processes();
    expect((await next().one('gj')).plural).toBe('jobs');
    expect(asked()).toBe(2);
    await next().one('tasks');
    expect(asked()).toBe(2);
    await clock.advance(600_000);
    await next().one('tasks');
    expect(asked()).toBe(4);
  });

  it("resolves a Kubernetes short name to Gantry's kind of the same name, unless a group is given", async () => {
    const { next } = processes();
    expect((await next().one('cj')).group).toBe('gantry.dev');
    expect((await next().one('cj.batch')).group).toBe('batch');
  });

  it('is refreshed once before a resource name is reported as unknown', async () => {
    const { next, asked } = processes();
    await next().all();
    const discovery = next();
    await expect(discovery.one('jbos')).rejects.toThrow('did you mean "jobs"');
    await expect(discovery.ofKind('gantry.dev/v9', 'Job')).rejects.toThrow('gantry.dev/v1');
    expect(asked()).toBe(4);
  });

  it.each(['', '{', '{"fetchedAtMs":99999999999999,"resources":[]}'])(
    'ignores a cache file that contains %j',
    async (text) => {
      const { file, next } = processes();
      await next().all();
      writeFileSync(file, text);
      expect((await next().one('jobs')).kind).toBe('Job');
      expect(JSON.parse(readFileSync(file, 'utf8')).resources.length).toBeGreaterThan(5);
    },
  );

  it('works even if the cache file cannot be written', async () => {
    const discovery = new Discovery(cluster.client, new VirtualClock(), '/dev/null/discovery.json');
    expect((await discovery.one('no')).plural).toBe('nodes');
  });
});

describe('targets', () => {
  const parse = async (...args: string[]) => {
    const targets = await parseTargets(args, new Discovery(cluster.client, new VirtualClock()));
    return targets.map(({ resource, names }) => [resource.plural, ...names].join(' '));
  };

  it.each([
    [['jobs'], ['jobs']],
    [['jobs,gt,nodes'], ['jobs', 'tasks', 'nodes']],
    [['job', 'a', 'b'], ['jobs a b']],
    [
      ['job/a', 'gj/b', 'task/c'],
      ['jobs a b', 'tasks c'],
    ],
    [
      ['all'],
      [
        'replicationcontrollers',
        'services',
        // The batch/v1 resources come first, followed by Gantry's own.
        'jobs',
        'cronjobs',
        'jobs',
        'tasks',
        'cronjobs',
        'workflows',
        'cronworkflows',
        'reservations',
        'frameworks',
        'deployments',
        'replicasets',
        'statefulsets',
        'daemonsets',
        'horizontalpodautoscalers',
      ],
    ],
    [['jobs,gj'], ['jobs']],
  ])('%j resolves to %j', async (args, wanted) => {
    expect(await parse(...args)).toEqual(wanted);
  });

  it.each([
    [[], /specify which resources/],
    [['job/a', 'b'], /the two forms cannot be mixed/],
    [['job', 'a/b'], /may not contain "\/"/],
    [['job/..'], /may not be/],
    [['job/'], /is empty/],
    [['nope/a'], /no resource type "nope"/],
  ])('%j is rejected', async (args, message) => {
    await expect(parse(...args)).rejects.toThrow(message);
  });
});
