/** Tests the output of `gantry status`, mostly from a cluster's files alone. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Lease, Node } from '../../../api/kinds/resources.ts';
import { microTimestamp } from '../../../api/meta/object-meta.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { type ClusterHome, clusterHome, createHome } from '../../../cluster/local/cluster-home.ts';
import { status } from '../../../cluster/local/status.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { systemClock } from '../../../lib/clock.ts';

let scratch: string;
let home: ClusterHome;

beforeEach(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'gantry-status-'));
  home = clusterHome('t', { home: scratch, isRoot: false });
  await createHome(home);
});
afterEach(() => rmSync(scratch, { recursive: true }));

async function statusOf(record: object): Promise<string> {
  await writeJson(home.recordFile, { name: 't', store: 'embedded:', apiPort: 6443, ...record });
  let text = '';
  const output = { out: (part: string) => void (text += part), err: () => {} };
  await status({ home, clock: systemClock, output, connect: () => Promise.reject(new Error('none')) });
  return text;
}

test.each([
  [{ nodes: [{ name: 'n1' }, { name: 'n2' }] }, 'embedded:, 2 nodes\n'],
  [{ nodes: [], simulated: 1000 }, 'embedded:, 1000 nodes (1000 simulated)\n'],
])('for the cluster record %j, status prints %j', async (record, words) => {
  expect(await statusOf(record)).toContain(`https://127.0.0.1:6443, ${words}`);
});

test("status omits the scheduler's address when the cluster is down", async () => {
  expect(await statusOf({ nodes: [], schedulerMetricsPort: 10259 })).not.toContain('10259');
});

test('for a remote cluster, status reports the leaders and expired leases', async () => {
  const { client, clock, stop } = await testCluster();
  for (const name of ['gantry-controllers', 'gantry-scheduler']) {
    const spec = { holderIdentity: 'm0', leaseDurationSeconds: 15, renewTime: microTimestamp(clock.now()) };
    await client.create(Lease, { metadata: { namespace: 'kube-system', name }, spec });
  }
  await client.create(Node, { metadata: { name: 'n1' } });
  const look = async () => {
    let text = '';
    const output = { out: (part: string) => void (text += part), err: () => {} };
    const code = await status({ home, clock, output, connect: async () => client });
    return { code, text };
  };
  expect((await look()).text).toMatch(/^controllers +ok +led by m0$/m);
  await clock.advance(60_000);
  const { code, text } = await look();
  expect(text).toMatch(/^controllers +NOT WORKING +led by m0, lease not renewed for 60 s$/m);
  expect(text).toMatch(/^nodes +NOT WORKING +0 of 1 ready/m);
  expect(code).toBe(1);
  await stop();
});
