// @module-tag ci
/**
 * Runs every kubectl command of the matrix against the real server over TLS. Each version of kubectl takes about
 * a minute, so only the first, the middle and the last one run, unless GANTRY_KUBECTLS=all.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { KubectlServer, kubectls } from '../../kit/kubectl.ts';
import { failedCells, formatMatrix, runMatrix } from '../../kit/kubectl-matrix.ts';
import { kubectlRows } from './kubectl-rows.ts';

let server: KubectlServer;
beforeAll(async () => {
  server = await KubectlServer.start();
});
afterAll(() => server.close());

test('every verb works with old and new versions of kubectl', { timeout: 1_500_000 }, async () => {
  const all = kubectls();
  const sample = all.filter((_, at) => [0, Math.floor((all.length - 1) / 2), all.length - 1].includes(at));
  const matrix = await runMatrix({
    server,
    binaries: process.env['GANTRY_KUBECTLS'] === 'all' ? all : sample,
    rows: kubectlRows,
    // The server shares the CPU with these processes, and kubectl allows only 10 s for a TLS handshake.
    inFlight: 4,
  });
  process.stdout.write(`${formatMatrix(matrix)}\n`);
  expect(failedCells(matrix)).toEqual([]);
});
