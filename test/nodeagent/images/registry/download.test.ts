/** Tests blob downloads over unreliable connections. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage, type RequestListener } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { sha256 } from '../../../../api/registry/digests.ts';
import { downloadBlob } from '../../../../nodeagent/images/registry/download.ts';
import { listening } from '../../../kit/listening.ts';

const content = randomBytes(300_000);
const blob = { digest: sha256(content), size: content.length };

function emptyPath(): string {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-download-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, 'blob');
}

async function download(
  listener: RequestListener,
  path = emptyPath(),
): Promise<{ path: string; asked: number[] }> {
  const host = await listening(listener);
  const asked: number[] = [];
  const open = (offset: number): Promise<IncomingMessage> => {
    asked.push(offset);
    const headers = { range: `bytes=${offset}-` };
    return new Promise((resolve, reject) => {
      get(`http://${host}`, { headers, agent: false }, resolve).once('error', reject);
    });
  };
  await downloadBlob(open, blob, { path, signal: new AbortController().signal });
  return { path, asked };
}

/** A registry that drops the connection after 100,000 new bytes. */
const breaking =
  (knowsRanges: boolean): RequestListener =>
  ({ headers }, response) => {
    const offset = knowsRanges ? Number(/\d+/.exec(headers.range ?? '')?.[0]) : 0;
    const most = knowsRanges ? 100_000 : 100_000 * ++turns;
    const part = content.subarray(offset, offset + most);
    response.writeHead(knowsRanges ? 206 : 200, { 'content-length': content.length - offset });
    response.write(part, () => {
      if (offset + part.length < content.length) response.destroy();
      else response.end();
    });
  };
let turns = 0;

it('a download resumes after a dropped connection as long as it makes progress', async () => {
  const { path, asked } = await download(breaking(true));
  expect(readFileSync(path).equals(content)).toBe(true);
  expect(asked.length).toBeGreaterThanOrEqual(3);
  expect(asked).toEqual([...asked].sort((one, other) => one - other));
});

it('a download completes even if the registry does not support ranges', async () => {
  turns = 0;
  expect(readFileSync((await download(breaking(false))).path).equals(content)).toBe(true);
});

it('a download resumes from the partial file of an earlier pull', async () => {
  const path = emptyPath();
  writeFileSync(path, content.subarray(0, 200_000));
  const { asked } = await download(breaking(true), path);
  expect(asked[0]).toBe(200_000);
  expect(readFileSync(path).equals(content)).toBe(true);
});

it('a download fails after several attempts without progress, and keeps the partial file', async () => {
  const path = emptyPath();
  let tries = 0;
  const failing: RequestListener = (request, response) =>
    tries++ === 0 ? breaking(true)(request, response) : void response.destroy();
  await expect(download(failing, path)).rejects.toThrow();
  expect(tries).toBe(4);
  expect(readFileSync(path).length).toBeGreaterThan(0);
});

it('a download that does not match its digest is deleted', async () => {
  for (const wrong of [randomBytes(blob.size), Buffer.concat([content, content]), content.subarray(1)]) {
    const path = emptyPath();
    const listener: RequestListener = ({ headers }, response) =>
      headers.range === 'bytes=0-' ? void response.end(wrong) : void response.writeHead(206).end();
    await expect(download(listener, path)).rejects.toThrow('corrupt');
    expect(existsSync(path)).toBe(false);
  }
});
