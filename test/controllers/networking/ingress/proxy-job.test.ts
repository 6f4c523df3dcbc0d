/**
 * Tests when the ingress proxies are started and stopped, against the real API server with a virtual clock.
 */
import { expect, it } from 'vitest';
import {
  EndpointSlice,
  Event,
  Ingress,
  Job,
  NetworkPolicy,
  Service,
  Task,
} from '../../../../api/kinds/resources.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { blockingPolicies } from '../../../../controllers/networking/ingress/blocking-policies.ts';
import { ingressController } from '../../../../controllers/networking/ingress/reconcile.ts';
import { silentLogger } from '../../../../lib/logger.ts';

const key = { namespace: 'kube-system', name: 'ingress' };
const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };

/** Starts a test cluster with the ingress controller running. */
async function started(): Promise<{ cluster: TestCluster; stop: () => Promise<void> }> {
  const cluster = await testCluster();
  const { clock, random, client } = cluster;
  const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  runtime.add(ingressController());
  const running = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await running;
  const stop = async (): Promise<void> => {
    await runtime.stop({ graceMs: 0 });
    await cluster.stop();
  };
  return { cluster, stop };
}

it.each([
  ['the proxies stop when there has been no Ingress for a while', undefined, true],
  ['a user job with the name of the proxy job keeps running', 'nginx', undefined],
])('%s', async (_what, command, suspend) => {
  const { cluster, stop } = await started();
  try {
    const { clock, client } = cluster;
    const template = { spec: { containers: [{ name: 'main', command: [command] }] } };
    if (command) await client.create(Job, { metadata: key, spec: { type: 'Service', template } } as never);
    const metadata = { namespace: 'default', name: 'web' };
    await client.create(Ingress, { metadata, spec } as never);
    await cluster.until(() => client.get(Job, key).catch(() => undefined));
    const said = await cluster.until(async () => {
      const { items } = await client.list(Event, { namespace: 'default' });
      return items.length > (command ? 1 : 0) ? items.map(({ message }) => message).join() : undefined;
    });
    expect(said.includes('kube-system/ingress is already used by another job')).toBe(command !== undefined);
    await client.delete(Ingress, metadata);
    for (let minute = 0; minute < 7; minute++) await clock.advance(60_000);
    expect((await client.get(Job, key)).spec.suspend).toBe(suspend);
  } finally {
    await stop();
  }
});

it('an Ingress reports a NetworkPolicy that blocks proxies on other nodes from reaching its tasks', async () => {
  const { cluster, stop } = await started();
  try {
    const { client } = cluster;
    const at = (name: string, namespace = 'default') => ({ name, namespace });
    const containers = [{ name: 'main', command: ['serve'] }];
    const run = async (task: ReturnType<typeof at>, labels: object, status: object): Promise<void> => {
      const metadata = { ...task, labels };
      await client.create(Task, { metadata, spec: { hostNetwork: false, containers } } as never);
      await client.patch(Task, task, { type: 'merge', body: { status } }, { subresource: 'status' });
    };
    await run(at('web-0'), { app: 'web' }, { addresses: ['10.64.1.5'], hostIP: '10.0.0.1' });
    for (const [name, hostIP] of Object.entries({ near: '10.0.0.1', far: '10.0.0.2' }))
      await run(at(name, 'kube-system'), { 'gantry.dev/job': 'ingress' }, { hostIP });
    await client.create(Service, { metadata: at('web'), spec: { ports: [{ port: 80 }] } } as never);
    await client.create(EndpointSlice, {
      metadata: { ...at('web'), labels: { 'kubernetes.io/service-name': 'web' } },
      addressType: 'IPv4',
      ports: [{ name: '', port: 8080, protocol: 'TCP' }],
      endpoints: [{ addresses: ['10.64.1.5'], targetRef: { kind: 'Task', ...at('web-0') } }],
    } as never);
    const ingress = [{ from: [{ ipBlock: { cidr: '10.0.0.1/32' } }] }];
    await client.create(NetworkPolicy, { metadata: at('wall'), spec: { ingress } } as never);
    await client.create(Ingress, { metadata: at('web'), spec } as never);
    const { message } = await cluster.until(async () => {
      const { items } = await client.list(Event, { namespace: 'default' });
      return items.find(({ reason }) => reason === 'PolicyRefuses');
    });
    expect(message).toContain(
      'NetworkPolicy default/wall blocks the ingress proxies from reaching tasks of Service web',
    );
    ingress[0]?.from.push({ ipBlock: { cidr: '10.0.0.2/32' } });
    const { task, policies, proxies } = {
      task: await client.get(Task, at('web-0')),
      policies: [{ metadata: at('wall'), spec: { ingress } } as NetworkPolicy],
      proxies: ['10.0.0.1', '10.0.0.2', 'fd00::1', 'fd00::2'],
    };
    const servers = new Map([['web-0', { address: '10.64.1.5', port: 8080, protocol: 'http' as const }]]);
    expect(blockingPolicies(servers, { task: () => task, policies, proxies })).toBeUndefined();
    // The proxies reach an IPv6 backend from their IPv6 addresses, which the policy does not allow.
    servers.set('web-0', { address: 'fd64::5', port: 8080, protocol: 'http' });
    expect(blockingPolicies(servers, { task: () => task, policies, proxies })).toEqual(['default/wall']);
  } finally {
    await stop();
  }
});
