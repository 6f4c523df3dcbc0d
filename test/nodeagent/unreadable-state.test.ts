/** A link to itself stands for a file that cannot be read just now: it fails with ELOOP, also for root. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../lib/clock.ts';
import { silentLogger as logger } from '../../lib/logger.ts';
import { DelegatedTasks } from '../../nodeagent/executors/delegated-tasks.ts';
import { RetainedLogs } from '../../nodeagent/logs/retained-logs.ts';
import { TaskNetworks } from '../../nodeagent/network/task-networks.ts';
import { TaskRecords } from '../../nodeagent/task/task-records.ts';
import { record, task } from '../kit/nodeagent-objects.ts';

type Reader = [file: string, read: (root: string) => Promise<unknown>];

const loaders: Reader[] = [
  ['tasks/uid/task.json', (root) => new TaskRecords(root, logger).load()],
  ['handed/uid.json', async (root) => new DelegatedTasks(root, logger).load()],
];

const readers: Reader[] = [
  ...loaders,
  [
    'netns/uid.json',
    (runDirectory) => new TaskNetworks({ runDirectory, subnets: () => [] }).ensure('uid', { ports: [] }),
  ],
  [
    'uid/0.log',
    (logDirectory) =>
      new RetainedLogs({ logDirectory, keepMs: 1000, keepBytes: 1000, clock, logger }).keep({
        ...record(task()),
        uid: 'uid',
      }),
  ],
];

function rootFor(file: string): string {
  const root = mkdtempSync(join(tmpdir(), 'gantry-state-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, dirname(file)), { recursive: true });
  return root;
}

it.each(readers)('%s is kept when reading it fails', async (file, read) => {
  const root = rootFor(file);
  symlinkSync(basename(file), join(root, file));
  await expect(read(root)).rejects.toMatchObject({ code: 'ELOOP' });
  expect(readdirSync(join(root, dirname(file)))).toEqual([basename(file)]);
});

it.each(loaders)('%s is discarded when it is damaged', async (file, load) => {
  const root = rootFor(file);
  writeFileSync(join(root, file), '{"uid":');
  await load(root);
  expect(readdirSync(root, { recursive: true })).toEqual([file.split('/')[0]]);
});
