import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { silentLogger } from '../../lib/logger.ts';
import { destroyNode } from '../../nodeagent/destroy.ts';
import { UnconfinedRuntime } from '../../nodeagent/runtime/unconfined-runtime.ts';
import { TaskRecords } from '../../nodeagent/task/task-records.ts';
import { patience } from '../kit/eventually.ts';
import { record, task } from '../kit/nodeagent-objects.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-destroy-'));
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it('stopping a node records why its containers exited, for the next agent to report', async () => {
  const place = { rootDirectory: join(directory, 'root'), runDirectory: join(directory, 'run') };
  const records = new TaskRecords(place.rootDirectory, silentLogger);
  await records.save(record(task(), {}, { life: { state: 'running', cid: 'c', pid: 1, startedAtMs: 0 } }));
  await destroyNode({ ...place, cgroupParent: `/gantry/destroy-${process.pid}/n1` });
  expect(await records.load()).toMatchObject([
    { lost: { message: 'the container was stopped because the cluster was stopped' } },
  ]);
});

/**
 * Regression test: the oci driver deleted the files that the unconfined driver uses to find its processes.
 */
it('destroying a node kills its unconfined processes', async () => {
  const place = { rootDirectory: join(directory, 'root'), runDirectory: join(directory, 'run') };
  const runtime = new UnconfinedRuntime({ ...place, logger: silentLogger });
  await runtime.create({
    cid: 'web',
    root: { from: 'host' },
    args: ['/bin/sleep', '60'],
    env: ['PATH=/usr/bin:/bin'],
    workingDir: '/',
    logPath: join(directory, 'web.log'),
  } as never);
  const started = await runtime.start('web');
  if (!('pid' in started)) throw new Error(started.message);
  await runtime.close();
  await destroyNode({ ...place, cgroupParent: `/gantry/destroy-${process.pid}/n1` });
  await vi.waitFor(() => expect(() => process.kill(-started.pid, 0)).toThrow('ESRCH'), patience);
});
