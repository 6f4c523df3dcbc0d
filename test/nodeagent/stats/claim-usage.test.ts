import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { PersistentVolume } from '../../../api/kinds/resources.ts';
import { localProvisioner, provisionedByAnnotation } from '../../../api/kinds/storage/volume-names.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { ClaimUsage, claimMetrics } from '../../../nodeagent/stats/claim-usage.ts';
import { fileSystemUsage } from '../../../nodeagent/stats/machine-usage.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const mebibyte = 1024 ** 2;

/** Returns the usage of one claim that two running tasks share. */
function mounted(provisioner: string) {
  const path = mkdtempSync(join(tmpdir(), 'gantry-claim-usage-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const life = { state: 'running' as const, cid: 'c1', pid: 1, startedAtMs: 0 };
  const records = [1, 2].map(() => record(task({ spec: { claimPaths: { data: path } } }), {}, { life }));
  const metadata = { name: 'pv', annotations: { [provisionedByAnnotation]: provisioner } };
  const volume = { metadata, spec: { capacity: { storage: '2Mi' } } } as unknown as PersistentVolume;
  const clock = new VirtualClock();
  return {
    path,
    records,
    clock,
    usage: new ClaimUsage({ records: () => records, volumeAt: () => volume, clock }),
  };
}

it('a provisioned volume is measured against its capacity, once a minute and while it is mounted', async () => {
  const { path, records, clock, usage } = mounted(localProvisioner);
  writeFileSync(join(path, 'rows'), Buffer.alloc(mebibyte, 1));
  const first = await usage.stats();
  expect(first).toMatchObject([{ capacityBytes: 2 * mebibyte, inodesUsed: 2 }]);
  expect(first[0]!.usedBytes).toBeGreaterThanOrEqual(mebibyte);
  expect(first[0]!.usedBytes + first[0]!.availableBytes).toBe(2 * mebibyte);
  expect(claimMetrics(first)).toContain(
    '\nkubelet_volume_stats_capacity_bytes{namespace="default",persistentvolumeclaim="data"} 2097152\n',
  );
  writeFileSync(join(path, 'more'), Buffer.alloc(2 * mebibyte, 1));
  expect(await usage.stats()).toEqual(first);
  await clock.advance(60_000);
  expect(await usage.stats()).toMatchObject([{ availableBytes: 0, inodesUsed: 3 }]);
  records.splice(0);
  expect(await usage.stats()).toEqual([]);
});

it('any other volume has the size of its file system', async () => {
  const { path, usage } = mounted('example.com/other');
  const { capacityBytes } = await fileSystemUsage(path);
  expect(await usage.stats()).toMatchObject([{ claim: 'data', capacityBytes }]);
});
