// @module-tag ci
/**
 * Tests cluster autoscaling on a real local cluster: a pending job provisions a node, which is removed when
 * the job finishes.
 */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('node-pools');

beforeAll(() => cluster.up('--nodes', '1'));
afterAll(() => cluster.remove());

const nodes = async (): Promise<string[]> =>
  (await cluster.succeed('get', 'nodes', '-o', 'name')).stdout.trim().split('\n');
const wait = (what: string, condition: string) =>
  cluster.succeed('wait', what, `--for=${condition}`, '--timeout=180s');

it('a pending job provisions a node, which is deprovisioned when the job finishes', async () => {
  await cluster.succeed('apply', '-f', 'manifests/28-node-pool.yaml');
  await wait('job/guest', 'condition=Complete');
  const log = (await cluster.succeed('logs', 'job/guest')).stdout;
  const [, name = ''] = /on (extra-\w{5}-1)/.exec(log) ?? [];
  expect(await nodes()).toContain(`node/${name}`);
  await wait('nodepool/extra', 'jsonpath={.status.nodes}=0');
  expect(await nodes()).toEqual(['node/n1']);
  // The machine is deprovisioned after its Node is deleted.
  await eventually(`nothing is left of ${name}`, () => !existsSync(`${cluster.directory}/nodes/${name}`));
});

it('the nodes of a pool survive a cluster restart', { tags: ['release'] }, async () => {
  await cluster.succeed('patch', 'nodepool/extra', '-p', '{"spec":{"min":1}}');
  await wait('nodepool/extra', 'jsonpath={.status.ready}=1');
  const before = await nodes();
  expect(before).toHaveLength(2);
  await cluster.succeed('down', '--name', cluster.name, '--keep-data');
  await cluster.up();
  await wait('nodepool/extra', 'jsonpath={.status.ready}=1');
  expect(await nodes()).toEqual(before);
});
