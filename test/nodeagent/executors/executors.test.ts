import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RecordReader } from '../../../client/mesos/record-io.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { endpointFor } from '../../../nodeagent/executors/endpoint.ts';
import { Executors } from '../../../nodeagent/executors/executors.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { eventually } from '../../kit/eventually.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { linux, needs } from '../../kit/prerequisites.ts';

const ids = { framework_id: { value: 'f' }, executor_id: { value: 'e' } };
const executorOf = { framework: '{"id":{"value":"f"}}', info: '{"executor_id":{"value":"e"}}' };
const guest = task({
  metadata: { name: 'guest', uid: 'guest' },
  spec: {
    executor: { task: 'executor', info: '{"name":"g","task_id":{"value":"g"},"agent_id":{"value":"n1"}}' },
  },
});

describe('the executors of a node', needs(linux), () => {
  const rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-executors-'));
  let executor: TaskRecord;
  let executors: Executors;
  const made: Executors[] = [];

  /** Simulates an agent restart: the new instance knows only what is on disk. */
  function start(): Executors {
    const options = { node: { name: 'n1', cgroupParent: '/x' }, rootDirectory, evict: () => {} };
    const next = new Executors({
      ...options,
      records: () => [executor],
      logger: silentLogger,
      clock: systemClock,
    });
    next.start({ onChange: () => {}, onEnd: () => {} });
    made.push(next);
    return next;
  }

  beforeEach(() => {
    const object = task({ metadata: { name: 'executor', uid: 'executor' }, spec: { executorOf } });
    executor = record(
      object,
      {},
      { life: { state: 'running', cid: 'c', pid: 1, startedAtMs: systemClock.now() } },
    );
    executors = start();
  });
  afterEach(async () => {
    await Promise.all(made.splice(0).map((each) => each.stop()));
    rmSync(rootDirectory, { recursive: true, force: true });
  });

  async function call(body: object): Promise<Response> {
    const { address, port } = executor.executor ?? {};
    return fetch(`http://${address}:${port}/api/v1/executor`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...ids, ...body }),
    });
  }

  /** Subscribes as the executor and returns a live list of the event types received. */
  async function subscribe(subscribe?: object): Promise<string[]> {
    const { body } = await call({ type: 'SUBSCRIBE', ...(subscribe ? { subscribe } : {}) });
    const heard: string[] = [];
    const reader = new RecordReader();
    void (async () => {
      for await (const chunk of body ?? [])
        for (const event of reader.read(Buffer.from(chunk))) heard.push(JSON.parse(event.toString()).type);
    })().catch(() => {});
    return heard;
  }

  const launches = (heard: string[]) => heard.filter((type) => type === 'LAUNCH').length;

  it('get another address if the first is in use', async () => {
    const { address, port } = endpointFor('executor', 0);
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(port, address, resolve));
    await executors.open(executor);
    expect(executor.executor).toMatchObject(endpointFor('executor', 1));
    await new Promise((resolve) => other.close(resolve));
  });

  it('receive a task once, and again only if they report that they never got it', async () => {
    await executors.open(executor);
    executors.follow([guest]);
    const first = await subscribe({});
    await eventually('it is launched', () => launches(first) === 1);
    await executors.stop();
    executors = start();
    await eventually('the next agent listens', () => call({ type: 'HEARTBEAT' }).then(({ ok }) => ok));
    const unacknowledged_tasks = [{ name: 'g', task_id: { value: 'g' }, agent_id: { value: 'n1' } }];
    const second = await subscribe({ unacknowledged_tasks });
    const third = await subscribe({});
    await eventually('it is launched again', () => launches(third) === 1);
    expect(launches(second)).toBe(0);
    await subscribe();
    await eventually('it is given up', () => executors.get('guest')?.said[0]?.state === 'TASK_LOST');
  });

  it('keep their status updates across an agent restart', async () => {
    await executors.open(executor);
    executors.follow([guest]);
    await eventually(
      'it is launched',
      async () => launches(await subscribe({})) > 0 || executors.get('guest')?.handedTo,
    );
    const uuid = Buffer.alloc(16).toString('base64');
    const status = { task_id: { value: 'g' }, state: 'TASK_RUNNING', source: 'SOURCE_EXECUTOR', uuid };
    expect((await call({ type: 'UPDATE', update: { status } })).status).toBe(202);
    expect((await call({ type: 'UPDATE', update: { status } })).status).toBe(202);
    await executors.stop();
    expect(start().get('guest')?.said).toMatchObject([status]);
  });
});
