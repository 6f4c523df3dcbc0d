/** Tests how the agent reads the output files that a task has left, and how it reports them. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Output } from '../../../api/kinds/tasks/task-outputs.ts';
import { outputsDirectory, readOutputs } from '../../../nodeagent/hooks/outputs.ts';
import { taskStatus } from '../../../nodeagent/task/task-status.ts';
import { record, task, testUid } from '../../kit/nodeagent-objects.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

const node = { volumeDirectory: scratchPath('gantry-outputs-') };
const file = join(outputsDirectory(node, testUid), 'out');

beforeEach(() => void mkdirSync(outputsDirectory(node, testUid), { recursive: true }));
afterEach(() => rmSync(node.volumeDirectory, { recursive: true }));

async function statusAfterExit(type: Output['type']) {
  const termination = { cid: 'c', exitCode: 0, reason: 'Completed', finishedAtMs: 0 };
  const ended = record(
    task({ spec: { outputs: [{ name: 'out', type }] } }),
    {},
    { life: { state: 'ended', termination } },
  );
  return taskStatus({ ...ended, outputs: await readOutputs(node, ended) }, { address: '10.0.0.1' }, 0);
}

const failure = (message: string) => ({
  phase: 'Failed',
  reason: 'InvalidOutput',
  message: expect.stringContaining(message),
});

test.each<[Output['type'], string | Buffer, string]>([
  ['string', 'a b\n', 'a b'],
  ['string', '\uFEFF a\r\nb\r\n\r\n', ' a\nb'],
  ['string', '', ''],
  ['string', Buffer.from('\uFEFFé\r\n', 'utf16le'), 'é'],
  ['integer', '\uFEFF 42\r\n', '42'],
  ['number', '9.5e-1\n', '0.95'],
  ['boolean', 'true\n', 'true'],
  ['object', '{\r\n  "a": null\r\n}\r\n', '{"a":null}'],
])('the %s file %j is reported as %j', async (type, content, text) => {
  writeFileSync(file, content);
  expect(await statusAfterExit(type)).toMatchObject({ phase: 'Succeeded', outputs: { out: text } });
});

test('an indented list of 10,000 paths fits', async () => {
  const paths = Array.from({ length: 10_000 }, (_, index) => `s3://bucket/2030/01/01/part-${index}.parquet`);
  writeFileSync(file, JSON.stringify(paths, null, 8));
  expect((await statusAfterExit('list')).outputs).toEqual({ out: JSON.stringify(paths) });
});

test.each<[Output['type'], string, string | Buffer]>([
  ['list', 'is not valid JSON', "['a']"],
  ['list', 'is empty', '\n'],
  ['list', 'nested more than 32 levels', '['.repeat(100_000) + ']'.repeat(100_000)],
  ['object', 'must be a JSON object, but is "null"', 'null'],
  ['integer', 'must be an integer', '1.5'],
  ['integer', 'must be an integer', '9007199254740993'],
  ['number', 'out of range', '1e999'],
  ['string', 'NUL byte', 'a\0'],
  ['string', 'is not UTF-8', Buffer.from([0x61, 0xff])],
  ['string', 'is too large', 'x'.repeat(600_000)],
])('a %s fails the task with "%s"', async (type, message, content) => {
  writeFileSync(file, content);
  expect(await statusAfterExit(type)).toMatchObject(failure(message));
});

test.each<[string, () => unknown]>([
  ['is missing', () => undefined],
  ['is a directory', () => mkdirSync(file)],
  ['is a FIFO', () => execFileSync('mkfifo', [file])],
  [
    'is a symbolic link',
    () => {
      writeFileSync(`${file}-target`, 'a');
      symlinkSync(`${file}-target`, file);
    },
  ],
  [
    'is too large',
    () => {
      writeFileSync(file, '');
      truncateSync(file, 2 ** 33);
    },
  ],
])('an output that %s fails the task', async (message, prepare) => {
  prepare();
  expect(await statusAfterExit('string')).toMatchObject(failure(`output "out" ${message}`));
});
