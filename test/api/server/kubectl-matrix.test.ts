// @module-tag release
/** Runs every kubectl command of the matrix against the real server over TLS. Each version takes about a minute. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KubectlServer, kubectls } from '../../kit/kubectl.ts';
import { failedCells, formatMatrix, runMatrix } from '../../kit/kubectl-matrix.ts';
import { kubectlRows } from './kubectl-rows.ts';

let server: KubectlServer;
beforeEach(async () => {
  server = await KubectlServer.start();
});
afterEach(() => server.close());

test('every verb works with every version of kubectl', { timeout: 1_100_000 }, async () => {
  // The server shares the CPU with these processes, and kubectl allows only 10 s for a TLS handshake.
  const matrix = await runMatrix({ server, binaries: kubectls(), rows: kubectlRows, inFlight: 4 });
  process.stdout.write(`${formatMatrix(matrix)}\n`);
  expect(failedCells(matrix)).toEqual([]);
});
