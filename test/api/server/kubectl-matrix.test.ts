/**
 * Runs every kubectl command of the matrix with every installed kubectl version, against the real server over
 * TLS.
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

test('every verb works with every version of kubectl', { timeout: 1_500_000 }, async () => {
  const matrix = await runMatrix({
    server,
    binaries: kubectls(),
    rows: kubectlRows,
    // The server shares the CPU with these processes, and kubectl allows only 10 s for a TLS handshake.
    inFlight: 4,
  });
  process.stdout.write(`${formatMatrix(matrix)}\n`);
  expect(failedCells(matrix)).toEqual([]);
});
