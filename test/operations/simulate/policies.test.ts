// @module-tag ci
/** Tests `gantry sim --policies` with user-supplied files and with synthetic loads. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { simPolicies } from '../../../cli/simulate/sim.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-policies-'));
afterAll(() => rmSync(directory, { recursive: true }));

async function simulationOutput(options: Partial<Parameters<typeof simPolicies>[0]>): Promise<string> {
  let text = '';
  const output = { out: (part: string) => (text += part), err: () => {}, isTerminal: false, colours: false };
  expect(await simPolicies({ cores: 10, seed: 1, json: false, ...options }, output)).toBe(0);
  return text;
}

test('replays a trace on the machine types found in a node list', async () => {
  const [nodesFile, traceFile] = ['nodes.csv', 'trace.csv'].map((name) => join(directory, name));
  writeFileSync(nodesFile!, 'name,cpu,memory\na,4,8Gi\nb,4,8Gi\nc,16,32Gi\n');
  writeFileSync(traceFile!, 'arrival,cpu,memory,duration,count\n0,2,1Gi,600,2\n3600,1,1Gi,60,1\n');
  const [study] = JSON.parse(
    await simulationOutput({ nodesFile: nodesFile!, traceFile: traceFile!, json: true }),
  ) as {
    tasks: number;
    leastMachineHours: number;
    rows: { policy: string; machineHours: number }[];
  }[];
  expect(study).toMatchObject({ tasks: 3 });
  // Four cores for ten minutes, on a machine that costs a quarter of the largest type.
  expect(study!.leastMachineHours).toBeCloseTo(0.25 / 6, 3);
  expect(study!.rows.every(({ machineHours }) => machineHours >= study!.leastMachineHours)).toBe(true);
  await expect(simulationOutput({ traceFile: join(directory, 'none.csv') })).rejects.toThrow(
    /none.csv: no such file/,
  );
});

test('prints a table for each synthetic load', async () => {
  const text = await simulationOutput({ hours: 1 });
  expect(text.match(/^[a-z, ]+: \d+ tasks$/gm)).toHaveLength(5);
  expect(text).toMatch(/^Gantry, idleAfter 10m +\d+\.\d +\d+\.\d %/m);
});

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

test('tasks that fit on no machine are reported, and excluded from the lower bound', async () => {
  const head = 'arrival,cpu,memory,duration\n';
  const text = await simulationOutput({
    traceFile: fileWith('some.csv', `${head}0,99,1Gi,9000\n0,1,1Gi,9000\n3600,1,1Gi,60\n`),
  });
  expect(text).toContain(': 2 tasks, excluding 1 that fit on no machine');
  expect(text).toMatch(/^lower bound +1\.0$/m);
  const traceFile = fileWith('none-fits.csv', `${head}0,99,1Gi,60\n`);
  await expect(simulationOutput({ traceFile })).rejects.toThrow(/no task fits on any of the machines/);
});

test('a Fenzo task list is also packed by bandwidth, for the requested hours, with optional machine failures', async () => {
  const task = { bucket: 'a', tier: 0, cpu: 1, memory: 512.5, networkMbps: 6000, disk: 1024, host: 'h' };
  const traceFile = fileWith('fenzo.json', JSON.stringify(['A', 'B', 'C'].map((id) => ({ id, ...task }))));
  const study = async (fails: boolean) =>
    JSON.parse(await simulationOutput({ traceFile, hours: 48, fails, json: true }))[0];
  const steady = await study(false);
  expect(steady).toMatchObject({ tasks: 3, leastMachineHours: 2 * 48 });
  expect(steady.rows[0].fetched).toBe(3);
  expect((await study(true)).rows[0].fetched).toBeGreaterThan(3);
});

test('--load selects one synthetic load, and lists the valid names for an unknown one', async () => {
  const text = await simulationOutput({ load: 'bursts', hours: 1, fails: true });
  expect(text.match(/^[a-z, ]+(?=: \d+ tasks$)/gm)).toEqual(['bursts, with machine failures']);
  await expect(simulationOutput({ load: 'constructor' })).rejects.toThrow(
    /use one of services, batch, bursts, mixed/,
  );
});
