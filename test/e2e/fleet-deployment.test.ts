// @module-tag ci
/**
 * A service in two members: a Gantry cluster with a real node, and kube-apiserver with its own scheduler and
 * controllers and a simulated kubelet.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Deployment, Node, Pod, Service } from '../../api/kinds/resources.ts';
import { kubernetes } from '../../bench/kit/contenders.ts';
import { BenchCluster, createNodes } from '../../bench/kit/control-plane.ts';
import { startKubernetesControllers } from '../../bench/kit/kubernetes-programs.ts';
import { podKubelet } from '../../bench/kit/pod-kubelet.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { kubeconfigOf } from '../../client/access/kubeconfig-file.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { silentLogger } from '../../lib/logger.ts';
import { showPage } from '../dashboard/sample-app.ts';
import { startBrowser } from '../kit/browser.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { FaultProxy } from '../kit/fault-proxy.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { LocalCluster } from './local-cluster.ts';

const key = { namespace: 'default', name: 'web' };

const manifest = (version: string, { cpu = '10m', deadline = 600 } = {}) => `
apiVersion: gantry.dev/v1
kind: FleetDeployment
metadata: {name: web}
spec:
  replicas: 3
  clusters: [{name: ohio, weight: 2}, {name: paris}]
  regionPauseSeconds: 2
  failoverSeconds: 5
  failbackSeconds: 2
  progressDeadlineSeconds: ${deadline}
  service: {type: NodePort, ports: [{port: 80}]}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, version: ${version}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: busybox
          imagePullPolicy: Never
          command: [sleep, '3600']
          resources: {requests: {cpu: ${cpu}}}
`;

describe('a service in a Kubernetes and a Gantry member', {
  tags: ['release'],
  ...needs(program('kube-apiserver')),
}, () => {
  const hub = new LocalCluster('service-hub');
  const paris = new LocalCluster('service-paris');
  const cleanups: (() => unknown)[] = [() => hub.remove(), () => paris.remove()];
  const members: { client: HttpClient; proxy: FaultProxy }[] = [];

  const output = async (words: string) => (await hub.succeed(...words.split(' '))).stdout;
  const apply = (input: string, ...flags: string[]) =>
    hub.gantry(['apply', '-f', '-', '--wait', '--timeout', '90s', ...flags], { input });
  const nodePorts = () =>
    Promise.all(
      members.map(async ({ client }) => (await client.get(Service, key)).spec.ports?.[0]?.nodePort),
    );

  async function running(): Promise<string> {
    const all = await Promise.all(members.map(({ client }) => client.get(Deployment, key)));
    return all
      .map(({ spec, status }) => `${status.availableReplicas}×${spec.template.metadata.labels?.['version']}`)
      .join(' ');
  }

  async function register(name: string, region: string, config: ClusterConfig): Promise<HttpClient> {
    const [client, proxy] = [connect(config), await FaultProxy.start(new URL(config.server).host)];
    members.push({ client, proxy });
    cleanups.push(
      () => proxy.stop(),
      () => client.close(),
    );
    const file = join(hub.directory, `${name}.kubeconfig`);
    writeFileSync(file, JSON.stringify(kubeconfigOf(name, config)));
    await output(
      `member add ${name} --member-kubeconfig ${file} --member-server https://${proxy.endpoint} --namespaces default --region ${region}`,
    );
    return client;
  }

  beforeAll(async () => {
    await hub.up('--nodes', '0');
    await paris.up('--nodes', '1');
    const ohio = await BenchCluster.start('etcd');
    cleanups.push(() => ohio.stop());
    const client = await register('ohio', 'us', await kubernetes.startComponents(ohio));
    startKubernetesControllers(ohio);
    await createNodes(client, 1);
    const body = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
    for (const { metadata } of (await client.list(Node)).items)
      await client.patch(Node, metadata, { type: 'merge', body }, { subresource: 'status' });
    const kubelet = new ControllerRuntime({ client, component: 'kubelet', logger: silentLogger });
    cleanups.push(() => kubelet.stop());
    await kubelet.add(podKubelet()).start();
    await register('paris', 'eu', await loadClusterConfig([paris.environment['KUBECONFIG']!]));
    await eventuallyPasses(async () =>
      expect(await output('get member ohio -o jsonpath={.status.nodes}')).toMatch(/^1/),
    );
  }, 240_000);

  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it('is spread by weight, and keeps its node ports in a rollout', async () => {
    expect(await apply(manifest('v1'))).toMatchObject({ exitCode: 0 });
    expect(await output('get fd')).toMatch(/web +3\/3 +ohio=2\/2,paris=1\/1 +Available/);
    const ports = await nodePorts();
    expect(await apply(manifest('v2'))).toMatchObject({ exitCode: 0 });
    expect(await running()).toBe('2×v2 1×v2');
    expect(await nodePorts()).toEqual(ports);
  });

  it('is rolled back by apply --atomic --wait', async () => {
    const { exitCode, stdout, stderr } = await apply(
      manifest('bad', { cpu: '999', deadline: 3 }),
      '--atomic',
    );
    expect(exitCode).toBe(1);
    expect(stdout + stderr).toMatch(/web rolled back/);
    expect(await running()).toBe('2×v2 1×v2');
    expect(await output('get fd')).toMatch(/web +3\/3 .* Available/);
  });

  it('stops a failing rollout in the first region, and names the cause', async () => {
    expect(await apply(manifest('v3', { cpu: '999', deadline: 3 }))).toMatchObject({ exitCode: 1 });
    await eventuallyPasses(async () =>
      expect(await output('why fd/web')).toMatch(/cluster\s+ohio.*Insufficient\s+cpu/s),
    );
    expect(await running()).toBe('2×v3 1×v2');
  });

  it('appears in the dashboard for each cluster', async () => {
    const served = hub.lines('dashboard');
    onTestFinished(async () => void (await served.end()));
    const browser = await startBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    await page.goto(/http\S+/.exec(await served.next())![0]);
    await showPage(page, 'clusters');
    const card = (name: string) => page.getByRole('region', { name, exact: true });
    expect(await card('Members').innerText()).toMatch(/ohio\s+Healthy\s+Kubernetes\s+us/);
    await card('Workloads in paris').getByText('1/1 ready').waitFor();
    await card('Workloads in ohio').getByRole('link', { name: 'web' }).click();
    expect(await card('Clusters').innerText()).toMatch(/ohio\s+Failed.*paris\s+Waiting/s);
  });

  it('rolls back, fails over during a partition, and fails back', async () => {
    await output('rollout undo fd/web');
    await output('rollout status fd/web');
    await members[0]!.proxy.refuse();
    await eventuallyPasses(async () => expect(await running()).toBe('2×v2 3×v2'));
    expect(await output('why')).toContain('fleetdeployment/web');
    await members[0]!.proxy.accept();
    await eventuallyPasses(async () => expect(await running()).toBe('2×v2 1×v2'));
  });

  it('changes the type of its Services, and restarts', async () => {
    expect(await apply(manifest('v2').replace('NodePort', 'ClusterIP'), '--atomic')).toMatchObject({
      exitCode: 0,
    });
    expect(await nodePorts()).toEqual([undefined, undefined]);
    await output('rollout restart fd/web');
    await output('rollout status fd/web');
  });

  it('scales, and deletes its pods in the members', async () => {
    await output('scale fd/web --replicas 4');
    await output('rollout status fd/web');
    expect(await running()).toBe('3×v2 1×v2');
    await output('delete fd/web');
    for (const { client } of members)
      await eventuallyPasses(async () =>
        expect((await client.list(Pod, { namespace: key.namespace })).items).toEqual([]),
      );
  });
});
