// @module-tag ci
/**
 * Tests tasks launched by Mesos frameworks in real containers: their fetched files, output and final state.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Namespace, type Task } from '../../../api/kinds/resources.ts';
import type { ContainerInfo, TaskInfo, TaskStatus } from '../../../client/mesos/messages.ts';
import { systemClock } from '../../../lib/clock.ts';
import { taskDraft } from '../../../mesos/tasks/task-draft.ts';
import { statusesOf } from '../../../mesos/tasks/task-statuses.ts';
import { FetchCaches } from '../../../nodeagent/volumes/fetch-caches.ts';
import { eventually } from '../../kit/eventually.ts';
import { info, launch, stored } from '../../mesos/tasks/tasks.ts';
import { LocalAgent } from './local-agent.ts';

const sandbox = '/mnt/mesos/sandbox';
const untilToldTo = 'until [ -e /tmp/go ]; do sleep 0.1; done';
const busybox: ContainerInfo = {
  type: 'MESOS',
  mesos: { image: { type: 'DOCKER', docker: { name: 'busybox' } } },
};

describe('Mesos tasks', () => {
  const agent = new LocalAgent();
  const programs = { node: process.execPath, directory: join(import.meta.dirname, '../../../dist') };
  let server: Server;
  let address: string;
  let downloads = 0;

  beforeAll(async () => {
    server = createServer(({ url }, response) => {
      if (url !== '/words.gz') response.writeHead(404);
      else downloads++;
      response.end(url === '/words.gz' ? gzipSync('fetched before\n') : '');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { client, rootDirectory } = agent;
    await client.create(Namespace, { metadata: { name: 'default' } });
    await agent.up({ programs, fetchCaches: new FetchCaches({ rootDirectory, client, clock: systemClock }) });
  });
  afterAll(async () => {
    await agent.remove();
    await new Promise((resolve) => server.close(resolve));
  });

  async function run(name: string, changes: Partial<TaskInfo>): Promise<void> {
    const draft = taskDraft(info(changes), launch({ user: 'root' }));
    const { containers, ...spec } = stored(draft).spec;
    const main = { image: undefined, ...containers[0] } as Task['spec']['containers'][number];
    await agent.create(name, main, spec, draft.metadata?.annotations as Record<string, string>);
    annotations.set(name, draft.metadata as Task['metadata']);
  }

  const annotations = new Map<string, Task['metadata']>();
  const statusOf = (task: Task): TaskStatus | undefined =>
    statusesOf({ ...task, metadata: { ...task.metadata, ...annotations.get(task.metadata.name) } })[0];

  it.each([
    ['their node', undefined],
    ['an image', busybox],
  ])(
    'have their fetched files and output in their sandbox, with the programs of %s',
    async (of, container) => {
      const name = of.replace(' ', '-');
      const uris = [{ value: `${address}/words.gz`, cache: true }];
      const value = `cat words; echo "$MESOS_TASK_ID in $PWD" >&2; ${untilToldTo}`;
      await run(name, { command: { value, uris }, ...(container ? { container } : {}) });
      const running = await agent.running(name);
      const read = (file: string): string =>
        readFileSync(agent.inside(running, `${sandbox}/${file}`), 'utf8');
      await eventually('its words are there', async () => read('stdout') !== '' && read('stderr') !== '');
      expect([read('stdout'), read('stderr')]).toEqual(['fetched before\n', `t1 in ${sandbox}\n`]);
      expect(downloads).toBe(1);
      writeFileSync(agent.inside(running, '/tmp/go'), '');
      expect(statusOf(await agent.over(name))).toMatchObject({ state: 'TASK_FINISHED' });
      await agent.delete(name);
    },
  );

  it('fail before they start if a URI cannot be fetched, and name it', async () => {
    await run('missing', { command: { value: 'true', uris: [{ value: `${address}/nothing` }] } });
    expect(statusOf(await agent.over('missing'))).toMatchObject({
      state: 'TASK_FAILED',
      reason: 'REASON_CONTAINER_LAUNCH_FAILED',
      message: `cannot fetch ${address}/nothing: the server responded with 404 Not Found`,
    });
    await agent.delete('missing');
  });

  it('are killed when they fail their health checks too often', async () => {
    const health_check = {
      command: { value: 'false' },
      delay_seconds: 0,
      interval_seconds: 1,
      grace_period_seconds: 0,
      consecutive_failures: 1,
    };
    await run('sick', { command: { value: untilToldTo }, health_check });
    expect(statusOf(await agent.over('sick'))).toMatchObject({ state: 'TASK_KILLED', healthy: false });
    await agent.delete('sick');
  });
});
