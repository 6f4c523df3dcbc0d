// @module-tag ci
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

async function expectEveryVerbToWork(binaries: string[]): Promise<void> {
  // The server shares the CPU with these processes, and kubectl allows only 10 s for a TLS handshake.
  const matrix = await runMatrix({ server, binaries, rows: kubectlRows, inFlight: 4 });
  process.stdout.write(`${formatMatrix(matrix)}\n`);
  expect(failedCells(matrix)).toEqual([]);
}

test('every verb works with the newest kubectl', { timeout: 600_000 }, () =>
  expectEveryVerbToWork(kubectls().slice(-1)),
);

test('every verb works with older versions of kubectl', { tags: ['release'], timeout: 1_100_000 }, () =>
  expectEveryVerbToWork(kubectls().slice(0, -1)),
);
