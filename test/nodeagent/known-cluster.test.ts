/** A node must not lose its tasks because an API server was started on the wrong store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { asApiError } from '../../api/meta/api-error.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { KnownCluster } from '../../nodeagent/known-cluster.ts';

const groups = ['system:nodes', 'system:authenticated'];

let directory: string;
let clusters: TestCluster[];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-known-'));
  clusters = [await testCluster({ seed: 1 }), await testCluster({ seed: 2 })];
});
afterEach(async () => {
  for (const cluster of clusters) await cluster.stop();
  rmSync(directory, { recursive: true });
});

/** Runs the cluster identity check as a newly started agent does, and returns the error reason, if any. */
function confirm(at: number, hasTasks: boolean): Promise<string | undefined> {
  const client = clusters[at]!.clientAs({ name: 'system:node:n1', groups });
  const confirmed = new KnownCluster(client, directory).confirm(hasTasks);
  return confirmed.then(
    () => undefined,
    (error: unknown) => asApiError(error).reason,
  );
}

it('a node with tasks rejects a different cluster, and a node without tasks accepts it', async () => {
  expect(await confirm(0, true)).toBeUndefined();
  expect(await confirm(1, true)).toBe('Conflict');
  expect(await confirm(0, true)).toBeUndefined();
  expect(await confirm(1, false)).toBeUndefined();
  expect(await confirm(1, true)).toBeUndefined();
});
