// @module-tag ci
/**
 * Sends requests through a real HAProxy and checks the demand that is reported for the job on the real API
 * server.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Job, type Service } from '../../../../../api/kinds/resources.ts';
import { DemandReporter } from '../../../../../controllers/networking/ingress/proxy/demand.ts';
import type { Routes } from '../../../../../controllers/networking/ingress/routes.ts';
import { eventually } from '../../../../kit/eventually.ts';
import { ControlPlane } from '../../../control-plane.ts';
import { TestProxy } from '../proxy.ts';

const routesTo = (ports: Record<string, number>): Routes => ({
  plans: new Map(),
  exact: new Map(),
  certificates: new Map(),
  challenges: new Map(),
  hosts: new Map([['127.0.0.1', 'site']]),
  prefixes: new Map(Object.keys(ports).map((name) => [`site/${name}/`, `default:${name}:80`])),
  backends: new Map(
    Object.entries(ports).map(([name, port]) => [
      `default:${name}:80`,
      new Map([['task', { address: '127.0.0.1', port, protocol: 'http' }]]),
    ]),
  ),
});

let plane: ControlPlane;
let proxy: TestProxy;
let demand: DemandReporter;
let told: string[];
beforeEach(async () => {
  [plane, proxy] = await Promise.all([ControlPlane.start(), TestProxy.start(routesTo({}))]);
  const groups = ['system:serviceaccounts', 'system:authenticated'];
  const client = plane.clientAs({ name: 'system:serviceaccount:kube-system:ingress', groups });
  const raw: typeof client.raw = (path, options) => {
    told.push(path.split('/').at(-2) ?? '');
    return client.raw(path, options);
  };
  const sleepy = {
    metadata: { namespace: 'default', name: 'mill', annotations: { 'gantry.dev/wakes': 'mill' } },
  } as unknown as Service;
  const service = (key: string) => (key === 'default/mill' ? sleepy : undefined);
  demand = new DemandReporter({ client: { raw }, driver: proxy.driver, service });
});
afterEach(() => Promise.all([proxy.stop(), plane.stop()]));

const get = async (name: string): Promise<number> => {
  const answer = await fetch(`http://127.0.0.1:${proxy.ports.http}/${name}/`);
  await answer.text();
  return answer.status;
};

async function look(): Promise<string[]> {
  told = [];
  await demand.poll();
  return told;
}

it.each([
  ['under the name of a spare backend', false],
  ['under its own backend name', true],
])('only a request for its own Service keeps a job awake, %s', async (_name, tidily) => {
  const metadata = { namespace: 'default', name: 'mill' };
  const template = { spec: { containers: [{ name: 'main', command: ['ls'] }] } };
  await plane.client.create(Job, { metadata, spec: { scale: { min: 0, max: 1 }, template } as never });
  const port = await proxy.serve('any');
  await proxy.driver.apply(routesTo({ mill: port, shop: port }), { tidily });
  expect(proxy.driver.usesSpareBackends).toBe(!tidily);
  expect([await get('shop'), await look()]).toEqual([200, []]);
  expect([await get('mill'), await look()]).toEqual([200, ['mill']]);
  expect((await plane.client.get(Job, metadata)).status.scale?.lastDemandTime).toBeDefined();
  await eventually('no further demand is reported', async () => (await look()).length === 0 || undefined);
});

it('a request counts as demand while it is open, even if the job does not exist', async () => {
  let [arrive, finish] = [() => {}, () => {}];
  const arrived = new Promise<void>((resolve) => (arrive = resolve));
  const port = await proxy.serve('slow', new Promise<void>((resolve) => (finish = resolve)), () => arrive());
  await proxy.driver.apply(routesTo({ mill: port }));
  const answer = get('mill');
  await arrived;
  expect([await look(), await look()]).toEqual([['mill'], ['mill']]);
  finish();
  expect(await answer).toBe(200);
});
