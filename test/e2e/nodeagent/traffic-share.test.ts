// @module-tag ci
/** Measures how real nftables rules divide the connections to a Service during a staged release. */
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';

it("a new version gets its share of the connections to a Service's address", async () => {
  const script = join(import.meta.dirname, 'traffic-share-network.ts');
  const { stdout } = await execa('unshare', ['--net', process.execPath, script]);
  const results: { percent: number; measured: number }[] = JSON.parse(stdout);
  expect(results).toHaveLength(5);
  // The kernel's random numbers have no seed, so allow six standard deviations for 2,000 connections.
  for (const { percent, measured } of results)
    expect(Math.abs(measured - percent)).toBeLessThanOrEqual(
      6 * Math.sqrt((percent * (100 - percent)) / 2000),
    );
});
