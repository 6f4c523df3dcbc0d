// @module-tag ci
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { runShards } from './release-run.ts';

const here = import.meta.dirname;

/** Creates a project with one shard for each file, and runs it with the real Vitest. Each file logs that it was loaded. */
async function project(bodies: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'gantry-release-tier-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (name: string, text: string) => writeFileSync(join(root, name), text);
  write('.gitignore', '*.log\n*.jsonl\nnode_modules\n');
  write(
    'vitest.config.mjs',
    `import { ResultRecorder } from '${here}/result-recorder.ts';
    export default { test: { globals: true, reporters: [new ResultRecorder()] } };`,
  );
  for (const [name, body] of Object.entries(bodies))
    write(`${name}.test.js`, `import fs from 'node:fs'; fs.appendFileSync('loaded.log', '${name}'); ${body}`);
  await execa('git', ['init', '-q'], { cwd: root });
  const shards = Object.keys(bodies).map((name) => ({ paths: [`${name}.test.js`], seconds: 60 }));
  const run = async (...selected: number[]) => {
    write('loaded.log', '');
    const lines: string[] = [];
    const hasPassed = await runShards({
      root,
      shards,
      selected,
      print: (line) => lines.push(line),
      output: 'ignore',
    });
    return { hasPassed, loaded: readFileSync(join(root, 'loaded.log'), 'utf8'), lines };
  };
  return { write, run };
}

it('resumes with the files that have not passed, and starts again after a change', async () => {
  const { write, run } = await project({
    a: "it('works', () => {});",
    b: "it('needs a file', () => expect(fs.existsSync('ready.log')).toBe(true));",
  });
  const first = await run(1, 2);
  expect(first).toMatchObject({ hasPassed: false, loaded: 'ab' });
  expect(first.lines.slice(2)).toEqual([
    'shard 1 (about 1 min): 1 of 1 files passed',
    'shard 2 (about 1 min): 0 of 1 files passed',
    expect.stringContaining('FAILED: b.test.js > needs a file: expected false to be true'),
  ]);

  write('ready.log', '');
  expect(await run(1, 2)).toMatchObject({ hasPassed: true, loaded: 'b' });

  write('source.js', '');
  const changed = await run(1);
  expect(changed).toMatchObject({ hasPassed: true, loaded: 'a' });
  expect(changed.lines.at(-1)).toBe('  not run: b.test.js');
});

it.each([
  ['skips a test', "it.skip('forgotten', () => {});", 'UNEXPECTED SKIP'],
  [
    'leaves an unhandled error',
    "it('rejects', () => { Promise.reject(new Error('late')); return new Promise(setImmediate); });",
    'unhandled error',
  ],
  ['loses its process', "it('dies', () => process.kill(process.pid, 'SIGKILL'));", 'a.test.js'],
])('does not count a file as passed that %s', async (_what, body, reason) => {
  const { run } = await project({ a: body });
  const result = await run(1);
  expect(result).toMatchObject({ hasPassed: false, loaded: 'a' });
  expect(result.lines.at(-1)).toContain(reason);
});
