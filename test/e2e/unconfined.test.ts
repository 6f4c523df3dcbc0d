// @module-tag ci
/** Tests `gantry run` on a node that runs plain processes, as those without user namespaces and of macOS do. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('unconfined');
const run = ['run', '--cpu', '0.1', '--no-upload'];

beforeAll(() => cluster.up('--nodes', '1', '--driver', 'unconfined'));
afterAll(() => cluster.remove());

it('a run gets piped input, also if it reads only the start', async () => {
  const [sorted, first] = await Promise.all([
    cluster.gantry([...run, '--', 'sort'], { input: 'b\na\n' }),
    cluster.gantry([...run, '--', 'head', '-n1'], { input: 'line\n'.repeat(1_000_000) }),
  ]);
  expect(sorted).toMatchObject({ exitCode: 0, stdout: 'a\nb' });
  expect(first).toMatchObject({ exitCode: 0, stdout: 'line' });
});

it('a run ends although its input stays open, and reads the end of an empty input', async () => {
  const [open, empty] = await Promise.all([
    cluster.gantry([...run, '--', 'sh', '-c', 'echo done; exit 3'], { stdin: 'pipe' }),
    cluster.gantry([...run, '--', 'sh', '-c', 'cat; echo end'], { input: '' }),
  ]);
  expect(open).toMatchObject({ exitCode: 3, stdout: 'done' });
  expect(empty).toMatchObject({ exitCode: 0, stdout: 'end' });
});
