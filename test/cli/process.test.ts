// @module-tag ci
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { builtScript } from '../e2e/built-command.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-cli-'));
const kubeconfig = join(directory, 'kubeconfig');
/** With their long names, these contexts print 1 MB, which is more than a pipe holds. */
const contextCount = 1000;

beforeAll(() => {
  const contexts = Array.from({ length: contextCount }, (_, at) => ({
    name: `context-${at}`.padEnd(1000, 'x'),
    context: {},
  }));
  writeFileSync(kubeconfig, JSON.stringify({ kind: 'Config', contexts }));
});
afterAll(() => rmSync(directory, { recursive: true }));

interface Ended {
  code: number | null;
  out: string;
  err: string;
}

function run(words: readonly string[], closeAfterBytes?: number): Promise<Ended> {
  return endOf(start(words), closeAfterBytes);
}

function start(words: readonly string[]): ChildProcessByStdio<null, Readable, Readable> {
  const env = { ...process.env, KUBECONFIG: kubeconfig, HOME: directory, GANTRY_HOME: directory };
  return spawn(process.execPath, [builtScript('cli/main'), ...words], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

/** Collects the output and exit code. After `closeAfterBytes` bytes it closes stdout, as `head` does. */
function endOf(child: ReturnType<typeof start>, closeAfterBytes = Infinity): Promise<Ended> {
  const ended: Ended = { code: null, out: '', err: '' };
  child.stdout.on('data', (chunk: Buffer) => {
    ended.out += chunk.toString();
    if (ended.out.length >= closeAfterBytes) child.stdout.destroy();
  });
  child.stderr.on('data', (chunk: Buffer) => {
    ended.err += chunk.toString();
  });
  return new Promise((done) => {
    child.once('close', (code) => done({ ...ended, code }));
  });
}

describe('the gantry process', () => {
  it('exits with 0 for help and version, 2 for a usage error and 1 for a failure', async () => {
    expect(await run(['--help'])).toMatchObject({ code: 0, err: '' });
    expect(await run(['--version'])).toMatchObject({ code: 0, out: expect.stringMatching(/^v\d/) });
    expect(await run(['gte'])).toMatchObject({ code: 2, err: expect.stringContaining('Did you mean get?') });
    expect(await run(['get', 'jobs'])).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^error: no cluster/),
    });
  });

  it('reports a --kubeconfig file that does not exist', async () => {
    expect(await run(['--kubeconfig', 'typo', 'get', 'jobs'])).toMatchObject({
      code: 2,
      err: expect.stringMatching(/^error: --kubeconfig: file "typo" does not exist\n/),
    });
  });

  it('writes all of a large output into a pipe', async () => {
    const { code, out } = await run(['config', 'get-contexts']);
    expect(code).toBe(0);
    expect(out.trimEnd().split('\n')).toHaveLength(contextCount + 1);
  });

  it.each(['SIGINT', 'SIGTERM'] as const)('exits on %s while waiting for a server', async (signal) => {
    const silent = createServer();
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    const { port } = silent.address() as AddressInfo;
    const waiting = join(directory, signal);
    const cluster = { server: `https://127.0.0.1:${port}` };
    writeFileSync(
      waiting,
      JSON.stringify({
        clusters: [{ name: 'a', cluster }],
        contexts: [{ name: 'a', context: { cluster: 'a' } }],
        'current-context': 'a',
      }),
    );
    const child = start(['--kubeconfig', waiting, 'get', 'nodes']);
    const ended = endOf(child);
    const [asked] = (await once(silent, 'connection')) as [Socket];
    child.kill(signal);
    // If the CLI ignored the signal, it would report a timeout after 30 seconds.
    expect(await ended).toEqual({ code: 130, out: '', err: '' });
    asked.destroy();
    silent.close();
  });

  it('exits silently when its output pipe is closed', async () => {
    expect(await run(['config', 'get-contexts'], 1)).toMatchObject({ code: 0, err: '' });
  });
});
