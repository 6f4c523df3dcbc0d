/** The machine's usage, read from the real /proc. */
import { totalmem } from 'node:os';
import { expect, test } from 'vitest';
import { availableMemoryBytes, machineUsage, processCount } from '../../../nodeagent/stats/machine-usage.ts';

test("memory figures are in bytes, and less than the machine's memory", async () => {
  const { memoryBytes, workingSetBytes, rssBytes } = await machineUsage();
  for (const bytes of [memoryBytes, workingSetBytes, rssBytes, await availableMemoryBytes()]) {
    expect(bytes).toBeGreaterThan(16 * 2 ** 20);
    expect(bytes).toBeLessThan(totalmem());
  }
});

test('the process count includes the threads of this process', async () => {
  expect(await processCount()).toBeGreaterThan(1);
});
