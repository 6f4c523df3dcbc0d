/** Tests how `gantry up --monitoring` adapts the example monitoring configuration to a local cluster. */
import { expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { EndpointSlice, Namespace } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { monitoringAddresses, monitoringManifest } from '../../../cluster/local/monitoring.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';

const directory = 'docs/examples/monitoring';
const objectsFor = async (client: Client) =>
  parseAllDocuments(await monitoringManifest({ directory, nodes: ['n1', 'n2'], client })).map((each) =>
    each.toJS(),
  );

it('configures static Prometheus targets and does not overwrite an existing Alertmanager configuration', async () => {
  const cluster = await testCluster();
  const objects = await objectsFor(cluster.client);
  const { data } = objects.find(
    ({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === 'prometheus',
  );
  const config = parse(data['prometheus.yml']);
  expect(JSON.stringify(config)).not.toContain('kubernetes_sd_configs');
  expect(config.scrape_configs.map((each: { job_name: string }) => each.job_name)).toEqual([
    'apiserver',
    'kube-state-metrics',
    'cadvisor',
  ]);
  expect(config.scrape_configs[2].static_configs).toMatchObject([{ targets: ['n1'] }, { targets: ['n2'] }]);
  expect(config.alerting.alertmanagers[0].static_configs[0].targets).toEqual([
    'alertmanager.monitoring.svc:9093',
  ]);
  const named = (all: typeof objects) => all.map(({ kind, metadata }) => `${kind}/${metadata.name}`);
  expect(named(objects)).toContain('ConfigMap/alertmanager');
  const known = { get: async () => ({}) } as unknown as Client;
  expect(named(await objectsFor(known))).not.toContain('ConfigMap/alertmanager');
  await cluster.stop();
});

it('reports the Prometheus and Alertmanager URLs once both have endpoints', async () => {
  const { client, stop } = await testCluster();
  const namespace = 'monitoring';
  await client.create(Namespace, { metadata: { name: namespace } } as never);
  const ports = Object.entries({ prometheus: 9090, alertmanager: 9093 });
  const local = ports.map(([name, port]) => ({
    kind: 'Service',
    namespace,
    name,
    resourceVersion: '1',
    urls: [`http://localhost:${port}`],
  }));
  for (const [name, port] of ports) {
    expect(await monitoringAddresses(client, local)).toBeUndefined();
    await client.create(EndpointSlice, {
      metadata: { name, namespace, labels: { 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      endpoints: [{ addresses: ['10.200.3.11'] }],
      ports: [{ port }],
    } as never);
  }
  expect(await monitoringAddresses(client, [])).toBeUndefined();
  expect(await monitoringAddresses(client, local)).toBe(
    'prometheus is at http://localhost:9090\nalertmanager is at http://localhost:9093\n',
  );
  await stop();
});
