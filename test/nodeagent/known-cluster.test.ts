/** An API server that was started on the wrong store must not cost a node its tasks. */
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

/** As the node's agent sees it after each of its starts. */
function confirm(at: number, hasTasks: boolean): Promise<string | undefined> {
  const client = clusters[at]!.clientAs({ name: 'system:node:n1', groups });
  const confirmed = new KnownCluster(client, directory).confirm(hasTasks);
  return confirmed.then(
    () => undefined,
    (error: unknown) => asApiError(error).reason,
  );
}

it('a node with tasks stays with the cluster they are of; without tasks it goes where it is sent', async () => {
  expect(await confirm(0, true)).toBeUndefined();
  expect(await confirm(1, true)).toBe('Conflict');
  expect(await confirm(0, true)).toBeUndefined();
  expect(await confirm(1, false)).toBeUndefined();
  expect(await confirm(1, true)).toBeUndefined();
});
