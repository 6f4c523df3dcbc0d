// @module-tag ci
/**
 * Tests executors built on the unmodified mesos-framework package, in real containers on a standalone agent.
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { TaskStatus } from '../../../client/mesos/messages.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

const checkout = join(import.meta.dirname, '../../..');
const program = join(checkout, 'test/kit/mesos-executor.mjs');
const facts = { sharedDirectories: [{ path: checkout, writable: false }] };
const framework = JSON.stringify({ id: { value: 'fw-1' }, user: 'root', name: 'tests' });

describe.each(['oci', 'cri'] as const)('an executor of mesos-framework, driver %s', (driver) => {
  const node = new LocalAgent(driver);

  beforeAll(() => node.up(facts));
  afterAll(() => node.remove());

  function createExecutor(name: string): Promise<void> {
    const info = JSON.stringify({ executor_id: { value: name } });
    const container = {
      image: undefined,
      command: ['/usr/bin/env', 'node', program],
      workingDir: '/tmp',
      resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '128Mi' } },
    };
    const spec = { restartPolicy: 'Never' as const, terminationGracePeriodSeconds: 10 };
    return node.create(name, container as never, { ...spec, executorOf: { framework, info } });
  }

  function launch(name: string, executor: string, script: string, memory = '32Mi'): Promise<void> {
    const info = JSON.stringify({
      name,
      task_id: { value: `id-of-${name}` },
      agent_id: { value: 'n1' },
      labels: { labels: [{ key: 'script', value: script }] },
    });
    const resources = { requests: { cpu: '10m', memory } };
    return node.create(name, { resources }, { executor: { task: executor, info } });
  }

  const said = ({ status }: Task): TaskStatus => JSON.parse(status.executorStatus ?? '{}');

  it('runs a task, reports its status, and is resized to hold it', async () => {
    await createExecutor('one');
    await launch('works', 'one', 'sleep 1000', '64Mi');
    const task = await node.running('works');
    expect(said(task)).toMatchObject({ state: 'TASK_RUNNING', task_id: { value: 'id-of-works' } });
    expect(task.status.containerStatuses).toMatchObject([{ name: 'main', ready: true }]);
    const limits = (): Promise<Task> =>
      node.until(
        'one',
        'its memory limit is 192Mi',
        ({ status }) => status.containerStatuses?.[0]?.resources?.limits?.['memory'] === '192Mi',
      );
    await limits();
    await node.delete('works');
    await node.until(
      'one',
      'it has given it back',
      ({ status }) => status.containerStatuses?.[0]?.resources?.limits?.['memory'] === '128Mi',
    );
  });

  it.each([
    ['ends well', 'true', { phase: 'Succeeded' }, 'TASK_FINISHED'],
    ['fails', 'exit 3', { phase: 'Failed', reason: 'Failed' }, 'TASK_FAILED'],
  ])('reports that a task %s', async (what, script, status, state) => {
    const name = what.replace(' ', '-');
    await launch(name, 'one', script);
    const task = await node.over(name);
    expect(task.status).toMatchObject(status);
    expect(said(task)).toMatchObject({ state, message: `said ${state}` });
  });

  it("is the only client that the agent's executor endpoint accepts", async () => {
    const endpoint = node.records.find(({ executor }) => executor)?.executor;
    const status = await new Promise((resolve, reject) => {
      const path = '/api/v1/executor';
      const call = request(
        { host: endpoint?.address, port: endpoint?.port, path, method: 'POST' },
        (answer) => {
          answer.resume();
          resolve(answer.statusCode);
        },
      );
      call.once('error', reject);
      call.end('{}');
    });
    expect(status).toBe(403);
  });

  it('keeps its tasks across an agent restart, and runs none twice', async () => {
    await launch('survivor', 'one', 'echo begun; sleep 1000');
    const before = await node.running('survivor');
    await node.stop();
    await node.up(facts);
    await launch('later', 'one', 'true');
    await node.over('later');
    expect((await node.get('survivor')).status).toEqual(before.status);
    const output = readFileSync(node.logOf(await node.get('one'), 'main'), 'utf8');
    expect(output.match(/begun$/gm)).toHaveLength(1);
  });

  it('exchanges messages with the agent', async () => {
    const uid = (await node.get('one')).metadata.uid ?? '';
    const heard: string[] = [];
    const executor = node.executors?.running(uid);
    executor?.messages.listen((data) => heard.push(Buffer.from(data, 'base64').toString()));
    executor?.send({ type: 'MESSAGE', message: { data: Buffer.from('you').toString('base64') } });
    await eventually('it answers', () => heard.length > 0);
    expect(heard).toEqual(['heard you']);
  });

  it('kills its tasks first when it is deleted', async () => {
    await launch('ended', 'one', 'sleep 1000');
    await node.running('ended');
    await node.delete('one', 10);
    expect(said(await node.over('ended'))).toMatchObject({ state: 'TASK_KILLED', source: 'SOURCE_EXECUTOR' });
  });

  it('leaves its tasks failed when it dies', async () => {
    await createExecutor('mortal');
    await launch('orphan', 'mortal', 'sleep 1000');
    await node.running('orphan');
    process.kill((await node.get('mortal')).status.containerStatuses?.[0]?.pid ?? Number.NaN, 'SIGKILL');
    expect(said(await node.over('orphan'))).toMatchObject({
      state: 'TASK_FAILED',
      reason: 'REASON_EXECUTOR_TERMINATED',
      source: 'SOURCE_AGENT',
    });
  });
});
