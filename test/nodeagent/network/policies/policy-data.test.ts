/** Tests which network policies an agent assumes, depending on the API server's response. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NetworkPolicy } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Client } from '../../../../client/client.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { PolicyData } from '../../../../nodeagent/network/policies/policy-data.ts';
import { ControlPlane } from '../../../controllers/control-plane.ts';

const services = { isKnown: true, slicesOfPeers: () => [], slicesClosedTo: () => [], onChange: () => {} };
let directory: string;
let plane: ControlPlane;
const ends: (() => Promise<void>)[] = [];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-policies-'));
  plane = await ControlPlane.start();
});
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
  await plane.stop();
  rmSync(directory, { recursive: true });
});

async function dataFrom(client: Client): Promise<PolicyData> {
  const data = new PolicyData({ client, services, directory, logger: silentLogger, clock: systemClock });
  ends.push(() => data.stop());
  await data.start();
  return data;
}

function refusing(reason: 'Forbidden' | 'ServiceUnavailable'): Client {
  const list = vi.fn(() => Promise.reject(new ApiError(reason, 'no')));
  return Object.assign(Object.create(plane.clientOfNode('n1')), { list });
}

test('a node reads the policies, and falls back to its saved copy when the API server is unavailable', async () => {
  await plane.client.create(NetworkPolicy, { metadata: { namespace: 'default', name: 'p' }, spec: {} });
  const first = await dataFrom(plane.clientOfNode('n1'));
  await first.whenKnown();
  await first.copy();
  const second = await dataFrom(refusing('ServiceUnavailable'));
  expect(second.isKnown).toBe(true);
  expect(second.policiesIn('default').map(({ metadata }) => metadata.name)).toEqual(['p']);
});

test('an older API server that forbids nodes to list policies does not block task starts', async () => {
  const data = await dataFrom(refusing('Forbidden'));
  expect(data.isKnown).toBe(false);
  await data.whenKnown();
  expect([data.isKnown, data.isEmpty]).toEqual([true, true]);
});
