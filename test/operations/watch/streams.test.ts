/** Timing, reconnection and cancellation of the live views, on the virtual clock. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { ConfigMap, Job, Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { aborted } from '../../../lib/linked-abort.ts';
import { type WaitTarget, waitForObject } from '../../../operations/objects/object-wait.ts';
import { mergedLogs } from '../../../operations/watch/merged-logs.ts';
import type { WatchContext } from '../../../operations/watch/streams.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

const namespace = 'default';
const target = { resource: ConfigMap, key: { namespace, name: 'settings' } };

let line: CommandLine;
let client: Client;
let clock: VirtualClock;
let interrupt: AbortController;
beforeEach(async () => {
  line = await commandLine();
  client = line.cluster.client;
  // Use a separate clock from the cluster's, so that all its pending timers belong to the stream under test.
  clock = new VirtualClock();
  interrupt = new AbortController();
});
afterEach(() => line.stop());

const contextWith = (used: Client): WatchContext => ({ client: used, clock, signal: interrupt.signal });

const untilExists = (used: Client, timeoutMs: number, awaited: WaitTarget<ConfigMap> = target) =>
  waitForObject(used, awaited, (object) => object !== undefined, {
    clock,
    signal: interrupt.signal,
    timeoutMs,
  });

const unavailableWhile = (isDown: () => boolean): Client =>
  interceptClient(client, {
    call: (_call, proceed) =>
      isDown() ? Promise.reject(new ApiError('ServiceUnavailable', 'restarting')) : proceed(),
  });

test('a wait reconnects after an outage, and cancels its deadline when it ends', async () => {
  let failures = 3;
  await client.create(ConfigMap, { metadata: target.key });
  await onClock(
    clock,
    untilExists(
      unavailableWhile(() => failures-- > 0),
      60_000,
    ),
  );
  expect(clock.pendingTimers).toBe(0);
});

test('a wait times out while the API server is unavailable', async () => {
  const waited = untilExists(
    unavailableWhile(() => true),
    2000,
  );
  await expect(onClock(clock, waited)).rejects.toThrow('timed out waiting for settings');
  expect(clock.pendingTimers).toBe(0);
});

test('a wait times out while a list request after an outage gets no response', async () => {
  let lists = 0;
  const silent: Client = {
    ...interceptClient(client, {}),
    async list(_resource, parameters) {
      if (lists++ > 0) await aborted(parameters!.signal!);
      throw new ApiError('ServiceUnavailable', 'restarting');
    },
  };
  await expect(onClock(clock, untilExists(silent, 2000))).rejects.toThrow('timed out waiting for settings');
});

test('a wait for one object is not satisfied by another of the same name', async () => {
  const { metadata: key } = await client.create(ConfigMap, { metadata: target.key });
  await client.delete(ConfigMap, key);
  await client.create(ConfigMap, { metadata: target.key });
  await expect(onClock(clock, untilExists(client, 1000, { ...target, key }))).rejects.toThrow('timed out');
});

test('an interrupted wait aborts its watch', async () => {
  let watchSignal: AbortSignal | undefined;
  const watched: Client = {
    ...interceptClient(client, {}),
    watch(resource, parameters) {
      watchSignal = parameters.signal;
      queueMicrotask(() => interrupt.abort());
      return client.watch(resource, parameters);
    },
  };
  await expect(untilExists(watched, Infinity)).rejects.toThrow('interrupted while waiting for settings');
  expect(watchSignal?.aborted).toBe(true);
});

test('the logs of a job that has already ended are complete, and one failed log does not end the others', async () => {
  for (const name of ['gone-0-0', 'gone-1-0']) {
    const metadata = { namespace, name, labels: { [jobNameLabel]: 'gone' } };
    await client.create(Task, { metadata, spec: { containers: [{ name: 'main', command: ['true'] }] } });
  }
  const containerStatuses = [{ name: 'main', restartCount: 1, state: {} }];
  const withLogs: Client = {
    ...interceptClient(client, {}),
    async list(resource, parameters) {
      const list = await client.list(resource, parameters);
      if (resource.kind === Job.kind) return list;
      // Delay the task list, so that it arrives after the stream has seen that the job does not exist.
      await new Promise((resolve) => setImmediate(resolve));
      return { ...list, items: list.items.map((task) => ({ ...task, status: { containerStatuses } })) };
    },
    async *stream(path) {
      if (path.includes('gone-0-0')) throw new ApiError('ServiceUnavailable', 'the node is unreachable');
      yield Buffer.from('one\ntwo\n');
    },
  };
  const selection = {
    namespace,
    labelSelector: `${jobNameLabel}=gone`,
    job: 'gone',
    containers: { all: true },
  };
  const query = { follow: true, previous: false, timestamps: false };
  const seen: string[] = [];
  await mergedLogs(contextWith(withLogs), selection, query).forEach((event) => {
    seen.push(`${event.source.task.metadata.name} ${event.type === 'line' ? event.line : event.type}`);
  });
  expect(seen).toEqual(['gone-0-0 failed', 'gone-1-0 one', 'gone-1-0 two']);
});
