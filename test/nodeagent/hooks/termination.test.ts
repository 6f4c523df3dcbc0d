import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readTerminationMessage } from '../../../nodeagent/hooks/termination.ts';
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
