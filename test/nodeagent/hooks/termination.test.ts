import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { readTerminationMessage } from '../../../nodeagent/hooks/termination.ts';
import { logPaths } from '../../../nodeagent/logs/log-files.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import { container, record, testUid } from '../../kit/nodeagent-objects.ts';

test('reading a termination message does not consume it, so that the next agent can read it after a crash', async () => {
  const volumeDirectory = mkdtempSync(join(tmpdir(), 'gantry-words-'));
  const directory = join(volumeDirectory, testUid, 'termination');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'c'), 'no such table');
  const own = record();
  const node = { volumeDirectory, logDirectory: volumeDirectory } as NodeFacts;
  const end = { node, record: own, container: container(), containerRecord: own.containers[0]! };
  try {
    expect(await readTerminationMessage({ ...end, cid: 'c', exitCode: 1 })).toBe('no such table');
    expect(await readTerminationMessage({ ...end, cid: 'c', exitCode: 1 })).toBe('no such table');
  } finally {
    rmSync(volumeDirectory, { recursive: true });
  }
});

test('the log is not given as the reason why a container stopped with its machine', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-words-'));
  const own = record();
  const end = {
    node: { volumeDirectory: directory, logDirectory: directory } as NodeFacts,
    record: own,
    container: container({ terminationMessagePolicy: 'FallbackToLogsOnError' }),
    containerRecord: { ...own.containers[0]!, starts: 1 },
    cid: 'c',
    exitCode: 255,
  };
  const log = logPaths(directory, testUid, end.container.name).current(0);
  try {
    mkdirSync(dirname(log), { recursive: true });
    writeFileSync(log, '2030-01-01T00:00:00.000000000Z stdout F GET /orders\n');
    expect(await readTerminationMessage(end)).toContain('GET /orders');
    own.lost = { reason: 'StoppedWithMachine', message: 'rebooted' };
    expect(await readTerminationMessage(end)).toBeUndefined();
  } finally {
    rmSync(directory, { recursive: true });
  }
});
