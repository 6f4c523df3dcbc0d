/** What an agent knows of the addresses of tasks, with the record of the controllers on the real API server. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ConfigMap } from '../../../../api/kinds/resources.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { RangeData } from '../../../../nodeagent/network/routes/range-data.ts';
import { ControlPlane } from '../../../controllers/control-plane.ts';
import { patience } from '../../../kit/eventually.ts';

const record = { namespace: 'kube-system', name: 'gantry-node-ranges' };
let plane: ControlPlane;
let directory: string;

beforeAll(async () => {
  plane = await ControlPlane.start();
  directory = mkdtempSync(join(tmpdir(), 'range-data-'));
  const data = {
    n1: '10.64.0.0/24 via 192.0.2.1',
    n2: '10.64.1.0/24 via 192.0.2.2',
    n3: '10.64.2.0/24 via 192.0.2.3',
    odd: 'somewhere',
  };
  await plane.client.create(ConfigMap, { metadata: { ...record }, data });
});
afterAll(async () => {
  await plane.stop();
  rmSync(directory, { recursive: true });
});

const open = (client = plane.client, given?: string[]): RangeData =>
  new RangeData({ client, node: 'n1', given, directory, logger: silentLogger, clock: systemClock });
const rangesOf = (data: RangeData) => [...data.own, ...data.others.map(({ range }) => range)];

test('a node finds its own addresses and those of the others, also while the API server is away', async () => {
  const data = open();
  await data.start();
  await vi.waitFor(() => expect(data.own).toEqual(['10.64.0.0/24']), patience);
  expect(rangesOf(data)).toEqual(['10.64.0.0/24', '10.64.1.0/24', '10.64.2.0/24']);
  await data.copy();
  await data.stop();

  const nobody = { list: () => new Promise(() => {}) } as unknown as typeof plane.client;
  const later = open(nobody);
  await later.start();
  expect(rangesOf(later)).toEqual(['10.64.0.0/24', '10.64.1.0/24', '10.64.2.0/24']);
});

test('a node that was deleted has nothing when its agent starts again, whatever the copy says', async () => {
  const { metadata, data = {} } = await plane.client.get(ConfigMap, record);
  const { n1: _gone, ...others } = data;
  await plane.client.update(ConfigMap, { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: others });
  const agent = open();
  await agent.start();
  expect(agent.own).toEqual(['10.64.0.0/24']);
  await vi.waitFor(() => expect(agent.isLive).toBe(true), patience);
  expect(rangesOf(agent)).toEqual(['10.64.1.0/24', '10.64.2.0/24']);
  await agent.stop();
});

test('a range of its own counts, and leads nobody away from its tasks', async () => {
  const data = open(plane.client, ['10.64.1.128/25']);
  await data.start();
  await vi.waitFor(() => expect(rangesOf(data)).toEqual(['10.64.1.128/25', '10.64.2.0/24']), patience);
  await data.stop();
});
