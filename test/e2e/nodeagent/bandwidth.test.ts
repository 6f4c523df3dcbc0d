// @module-tag ci
/** Tests the bandwidth limits of tasks on a real kernel. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, describe, expect, it } from 'vitest';

interface Seen {
  /** The rates configured in the kernel, in bytes per second. */
  told: Record<string, number>;
  out: number;
  in: number;
}

describe('the traffic of a task', () => {
  let seen: { first: Seen; second: Seen; third: object; problem?: string; left: string[] };
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'rate-network-'));
    const script = join(import.meta.dirname, 'rate-network.ts');
    const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
    const run = [process.execPath, script, directory];
    seen = JSON.parse((await execa('unshare', [...own, ...run])).stdout);
    rmSync(directory, { recursive: true });
  });

  it('is limited by the kernel, separately in each direction', () => {
    expect(seen.first.told).toEqual({ veth: 10_000_000, bwp: 2_000_000 });
    expect(seen.first.in).toBeLessThan(15_000_000);
    expect(seen.first.out).toBeLessThan(3_500_000);
    expect(seen.first.out).toBeGreaterThan(100_000);
  });

  it('can have its limits changed and removed while the task runs', () => {
    expect(seen.second.told).toEqual({ bwp: 5_000_000 });
    expect(seen.second.out).toBeLessThan(8_000_000);
    expect(seen.third).toEqual({});
  });

  it('leaves nothing on the node when the task is deleted', () => {
    expect(seen.problem).toBeUndefined();
    expect(seen.left).toEqual([]);
  });
});
