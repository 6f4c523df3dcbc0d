/** Tests which cache directory a `gantry-fetch` container gets. */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Namespace, Task } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { fetchHook } from '../../../nodeagent/hooks/fetch.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { FetchCaches } from '../../../nodeagent/volumes/fetch-caches.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { task as taskObject } from '../../kit/nodeagent-objects.ts';

const clock = new VirtualClock();
let rootDirectory: string;
let client: Client;
let events: string[];

beforeEach(() => {
  rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-fetch-caches-'));
  client = new FakeCluster(clock).client;
  events = [];
});
afterEach(() => rmSync(rootDirectory, { recursive: true }));

const createTask = (namespace: string, name: string): Promise<Task> =>
  client.create(Task, { metadata: { namespace, name }, spec: taskObject().spec });

async function createNamespaceWithTask(name: string): Promise<Task> {
  await client.create(Namespace, { metadata: { name } });
  return createTask(name, 'first');
}

async function recreate(name: string): Promise<Task> {
  await client.delete(Task, { namespace: name, name: 'first' });
  await client.delete(Namespace, { name });
  return createNamespaceWithTask(name);
}

/**
 * Returns the cache directory mounted for `task`. Each call simulates a restarted agent, so only the state on
 * disk carries over.
 */
async function cacheOf(task: Task, options = ['--cache']): Promise<string | undefined> {
  const command = ['gantry-fetch', ...options, 'https://example.com/tools.tgz'];
  const fetchCaches = new FetchCaches({ rootDirectory, client, clock });
  const start = {
    node: { cgroups: {}, programs: { node: '/node', directory: '/dist' }, fetchCaches },
    container: { command },
    record: { task },
    spec: { args: command },
    onEvent: (_type: string, reason: string, message: string) => events.push(`${reason}: ${message}`),
  } as unknown as Start;
  expect(await fetchHook(start)).toBeUndefined();
  return start.spec.mounts?.find(({ destination }) => destination.endsWith('/cache'))?.source;
}

async function fill(task: Task): Promise<string> {
  const cache = (await cacheOf(task)) ?? expect.unreachable(events.join());
  writeFileSync(join(cache, 'file'), '');
  return cache;
}

const filesOf = async (task: Task): Promise<string[]> => readdirSync((await cacheOf(task)) ?? '');

test('tasks share a cache only within their namespace', async () => {
  await fill(await createNamespaceWithTask('team-a'));
  expect(await filesOf(await createNamespaceWithTask('team-b'))).toEqual([]);
  expect(await filesOf(await createTask('team-a', 'second'))).toEqual(['file']);
});

test("a recreated namespace gets an empty cache, and its predecessor's is removed", async () => {
  const old = await fill(await createNamespaceWithTask('team-a'));
  expect(await filesOf(await recreate('team-a'))).toEqual([]);
  expect(existsSync(old)).toBe(false);
});

test("a leftover task of a deleted namespace does not get its successor's cache", async () => {
  const leftover = await createNamespaceWithTask('team-a');
  await fill(await recreate('team-a'));
  expect(await cacheOf(leftover)).toBeUndefined();
  expect(events).toEqual([
    `FetchCacheUnavailable: the node's download cache is unavailable, so gantry-fetch downloads the task's files without caching them: task "first" was deleted`,
  ]);
});

test('a container without --cache gets none', async () => {
  expect(await cacheOf(await createNamespaceWithTask('team-a'), [])).toBeUndefined();
  expect(events).toEqual([]);
});
