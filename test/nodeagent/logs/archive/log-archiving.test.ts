import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../lib/random.ts';
import type { LogArchive } from '../../../../nodeagent/logs/archive/archive.ts';
import { copiedLog } from '../../../../nodeagent/logs/archive/copied-log.ts';
import { intoArchive } from '../../../../nodeagent/logs/archive/log-copier.ts';
import { testUid } from '../../../kit/nodeagent-objects.ts';
import { firstMs, LoggingNode, owner } from './logging-node.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-test-copies-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

it.each([1, 2, 3, 4])(
  'the archive has every line exactly once, despite rotations, restarts and failed uploads (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const node = new LoggingNode(directory);
    const unreliable: LogArchive = {
      put: async (name, bytes) => {
        if (random.next() < 0.3) throw new Error('refused');
        await node.archive.put(name, bytes);
        if (random.next() < 0.3) throw new Error('no answer');
      },
      list: (prefix) => node.archive.list(prefix),
      get: (name) => node.archive.get(name),
    };
    let copier = node.copier(intoArchive(unreliable));
    for (let step = 0, rotations = 0; step < 100; step++) {
      const dice = random.next();
      // Between two successful copies, rotate no more often than the number of files retained.
      if (dice < 0.6) node.write();
      else if (dice < 0.7 && rotations++ < 4) node.rotate();
      else if (dice < 0.75) copier = node.copier(intoArchive(unreliable));
      else
        await copier.copy().then(
          () => {
            rotations = 0;
          },
          () => {},
        );
    }
    await node.forget();
    await node.copier().copy();
    expect(await node.read()).toEqual(node.written);
  },
);

it('archived logs support since, tail, grep and timestamps', async () => {
  const node = new LoggingNode(directory);
  const copier = node.copier();
  for (let line = 0; line < 20; line++) {
    node.write();
    if (line % 4 === 0) await copier.copy();
  }
  await copier.copy();
  expect(await node.read({ tailLines: 6 })).toEqual(node.written.slice(-6));
  expect(await node.read({ tailLines: 0 })).toEqual([]);
  expect(await node.read({ tailLines: 99 })).toEqual(node.written);
  expect(await node.read({ sinceMs: firstMs + 13_000 })).toEqual(node.written.slice(13));
  expect(await node.read({ grep: Buffer.from('7') })).toEqual(['line 7', 'line 17']);
  expect(await node.read({ timestamps: true, tailLines: 1 })).toEqual(['2030-01-01T00:00:19.000Z line 19']);
  await expect(node.read({}, true)).rejects.toThrow('no archived log');
});

it("archiving continues after the last copied line when that line's file has been rotated away", async () => {
  const node = new LoggingNode(directory);
  for (let line = 0; line < 3; line++) node.write();
  await node.copier().copy();
  for (let age = 0; age < 6; age++) {
    node.rotate();
    node.write();
  }
  await node.copier().copy();
  expect(await node.read()).toEqual(['line 0', 'line 1', 'line 2', ...node.written.slice(4)]);
});

it('archiving tolerates state files that a power failure left empty', async () => {
  const node = new LoggingNode(directory);
  node.write();
  mkdirSync(join(node.logDirectory, 'another'));
  writeFileSync(join(node.logDirectory, 'another/task.json'), '');
  writeFileSync(join(node.logDirectory, testUid, 'main/0.log.copied'), '');
  await node.forget();
  await node.copier().copy();
  expect(await node.read()).toEqual(['line 0']);
});

it('archived logs can be read from a byte offset, like live logs', async () => {
  const node = new LoggingNode(directory);
  for (let line = 0; line < 3; line++) {
    node.write();
    await node.copier().copy();
  }
  const read = async (offsetBytes: number, limitBytes: number): Promise<string> => {
    const parts: Buffer[] = [];
    const query = { previous: false, offsetBytes, limitBytes };
    for await (const part of await copiedLog(node.archive, owner, query)) parts.push(part);
    return Buffer.concat(parts).toString();
  };
  expect(await read(5, 6)).toBe('0\nline');
  expect(await read(14, 100)).toBe('line 2\n');
  expect(await read(21, 100)).toBe('');
});

it('reading an archived log rejects a path that does not name a task', async () => {
  const node = new LoggingNode(directory);
  const stranger = { ...owner, namespace: '..' };
  await expect(copiedLog(node.archive, stranger, { previous: false })).rejects.toThrow(
    'invalid namespace, task name, UID or container name',
  );
});
