/**
 * Tests how an agent learns the nodes' task address ranges from the controllers' ConfigMap, on a real API
 * server.
 */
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

test("a node knows its own and other nodes' ranges, even while the API server is unavailable", async () => {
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

test('a deleted node has no range after its agent restarts, despite the saved copy', async () => {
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

test('an explicitly configured range wins, and overlapping ranges of other nodes are ignored', async () => {
  const data = open(plane.client, ['10.64.1.128/25']);
  await data.start();
  await vi.waitFor(() => expect(rangesOf(data)).toEqual(['10.64.1.128/25', '10.64.2.0/24']), patience);
  await data.stop();
});
