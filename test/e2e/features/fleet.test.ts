// @module-tag ci
/**
 * A hub with two members: a Gantry cluster with a real node, and kube-apiserver with its own scheduler and
 * controllers and a simulated kubelet. The hub reaches each member through a proxy that can cut it off.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { BatchJob, Deployment, Job, Node, Pod, Service } from '../../../api/kinds/resources.ts';
import { kubernetes } from '../../../bench/kit/contenders.ts';
import { BenchCluster, createNodes } from '../../../bench/kit/control-plane.ts';
import { startKubernetesControllers } from '../../../bench/kit/kubernetes-programs.ts';
import { podKubelet } from '../../../bench/kit/pod-kubelet.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { kubeconfigOf } from '../../../client/access/kubeconfig-file.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { showPage } from '../../dashboard/sample-app.ts';
import { startBrowser } from '../../kit/browser.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { FaultProxy } from '../../kit/fault-proxy.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { LocalCluster } from '../local-cluster.ts';
import { manifest, scriptTemplate, TestNamespace, waitFlags } from './test-namespace.ts';

const namespace = 'default';

function template(script: string, cpu = '10m') {
  const main = {
    name: 'main',
    image: 'busybox',
    imagePullPolicy: 'Never' as const,
    command: ['sh', '-c', script],
  };
  return {
    spec: { restartPolicy: 'Never' as const, containers: [{ ...main, resources: { requests: { cpu } } }] },
  };
}

const fleetDeployment = (version: string, { cpu = '10m', deadline = 600 } = {}) => `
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

describe('a hub with a Gantry and a Kubernetes member', needs(program('kube-apiserver')), () => {
  const hub = new LocalCluster('hub');
  const paris = new LocalCluster('paris');
  const cleanups: (() => unknown)[] = [() => hub.remove(), () => paris.remove()];
  const members: Record<string, { client: HttpClient; proxy: FaultProxy; file: string }> = {};
  let client: HttpClient;

  const configOf = ({ environment }: LocalCluster) => loadClusterConfig([environment['KUBECONFIG']!]);
  const onHub = new TestNamespace(hub, namespace);
  const output = (words: string) => onHub.output(...words.split(' '));
  /** Without a namespace, `why` also reports the problems of members. */
  const problems = async () => (await hub.succeed('why')).stdout;
  const submit = (name: string, spec: object) =>
    client.create(Job, { metadata: { name }, spec: { placement: {}, ...spec } });
  const hasStatus = (name: string, status: object) =>
    eventuallyPasses(async () => expect((await client.get(Job, { name })).status).toMatchObject(status));
  const podsIn = async (member: string) => (await members[member]!.client.list(Pod, { namespace })).items;

  async function register(name: string, config: ClusterConfig, flags: string): Promise<void> {
    const proxy = await FaultProxy.start(new URL(config.server).host);
    const file = join(hub.directory, `${name}.kubeconfig`);
    writeFileSync(file, JSON.stringify(kubeconfigOf(name, config)));
    members[name] = { client: connect(config), proxy, file };
    cleanups.push(
      () => proxy.stop(),
      () => members[name]?.client.close(),
    );
    await output(
      `member add ${name} --member-kubeconfig ${file} --member-server https://${proxy.endpoint} --namespaces default ${flags}`,
    );
  }

  let hasKubelet = false;
  /** Until this is called, the pods in ohio are scheduled but do not start, so they keep its node full. */
  async function startKubelet(): Promise<void> {
    if (hasKubelet) return;
    hasKubelet = true;
    const kubelet = new ControllerRuntime({
      client: members['ohio']!.client,
      component: 'kubelet',
      logger: silentLogger,
    });
    cleanups.push(() => kubelet.stop());
    await kubelet.add(podKubelet()).start();
  }

  beforeAll(async () => {
    await hub.up('--nodes', '0');
    await paris.up('--nodes', '1');
    client = connect(await configOf(hub));
    const ohio = await BenchCluster.start('etcd');
    cleanups.push(
      () => ohio.stop(),
      () => client.close(),
    );
    await register('ohio', await kubernetes.startComponents(ohio), '--region us');
    startKubernetesControllers(ohio);
    await createNodes(members['ohio']!.client, 1);
    await register('paris', await configOf(paris), '--region eu --cost 2');
  }, 240_000);

  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it('sends jobs where there is capacity, and returns their status and logs', async () => {
    await submit('big', {
      completions: 2,
      placement: { regions: ['us'] },
      template: template('true', '2'),
    });
    await eventually(
      'ohio is full',
      async () => (await podsIn('ohio')).filter(({ spec }) => spec.nodeName).length === 2,
    );
    await submit('small', { template: template('echo hello') });
    expect(await output('logs -f job/small')).toContain('hello');
    await hasStatus('small', { phase: 'Complete', dispatch: { cluster: 'paris' } });
    expect(await output('get pods --all-clusters')).toMatch(/ohio +big-.*paris +small-0-0/s);
    expect(await output('get jobs --cluster ohio')).toContain('big');
    expect(await output('get jobs --all-clusters -A -o yaml')).toContain('gantry.dev/cluster: paris');
    expect(await output('why job/big')).toMatch(/Pods in member cluster ohio:\s+big-/);
    expect(await output('get members')).toMatch(/ohio +Ready +Kubernetes +us/);
  });

  it('shows the usage and the problems of its members', async () => {
    await eventuallyPasses(async () =>
      expect(await output('top nodes --cluster paris')).toMatch(/^CLUSTER +NAME .*\nparis +n1 +\d+m /),
    );
    expect(await output('why --all-clusters')).toMatch(/in member cluster ohio.*in member cluster paris/s);
  });

  it('explains what Kubernetes cannot run, and why a job failed in a member', {
    tags: ['release'],
  }, async () => {
    await submit('fenced', {
      runPolicy: 'AtMostOnce',
      placement: { regions: ['us'] },
      template: template('true'),
    });
    await submit('broken', { backoffLimit: 0, template: template('echo fatal: no input; exit 3') });
    await hasStatus('broken', { phase: 'Failed' });
    expect(await output('why job/fenced')).toContain(
      'ohio: Kubernetes does not support runPolicy AtMostOnce',
    );
    expect(await output('why job/broken')).toContain('exited with code 3');
    expect(await output('why job/broken --cluster paris')).toContain('fatal: no input');
    expect(await output('why task/small-0-0 --cluster paris')).toContain('Complete');
    await output('delete job fenced broken');
  });

  it('loses and duplicates nothing across a partition and a crash of the hub', {
    tags: ['release'],
  }, async () => {
    await submit('once', {
      runPolicy: 'AtMostOnce',
      template: template('until [ -e /dev/shm/go ]; do sleep 0.2; done'),
    });
    await hasStatus('once', { phase: 'Running' });
    for (const { proxy } of Object.values(members)) await proxy.refuse();
    const metadata = { name: 'late', annotations: { 'gantry.dev/placement': '{"regions":["us"]}' } };
    await client.create(BatchJob, { metadata, spec: { template: template('true') } });
    for (const name of ['once', 'big']) await hasStatus(name, { problem: { reason: 'MemberUnavailable' } });
    expect(await problems()).toContain('membercluster/ohio');
    expect(await output('why job/once')).toContain('paris is not ready (Unreachable)');
    process.kill(hub.parts.parts['controllers']!.pid, 'SIGKILL');

    await startKubelet();
    await paris.gantry(['exec', 'once-0-0', '--', 'touch', '/dev/shm/go']);
    await paris.succeed('wait', 'job/once', '--for', 'condition=Complete');
    for (const { proxy } of Object.values(members)) await proxy.accept();

    for (const name of ['once', 'big', 'late']) await hasStatus(name, { phase: 'Complete' });
    const jobsOfPods = async (member: string) =>
      (await podsIn(member)).map((pod) => pod.metadata.name.split('-')[0]);
    expect(await jobsOfPods('ohio')).toEqual(['big', 'big', 'late']);
    expect(await jobsOfPods('paris')).toEqual(['once', 'small']);
    expect(await output('get jobs')).toContain('Complete (ohio)');
    // The request reaches kube-apiserver, which has no kubelet to ask.
    expect((await hub.gantry(['logs', 'job/late'])).stderr).toContain('no preferred addresses found');
    await output('delete jobs.batch late');
    await output('delete job once');
  });

  it('completes a job in Kubernetes, and deletes the copies with their jobs', async () => {
    await startKubelet();
    await hasStatus('big', { phase: 'Complete', dispatch: { cluster: 'ohio' } });
    await output('delete job big small');
    for (const name of Object.keys(members))
      await eventually(`${name} has no pods`, async () => (await podsIn(name)).length === 0);
  });

  describe('a FleetDeployment', () => {
    const key = { namespace, name: 'web' };
    const inMembers = <T>(read: (client: HttpClient) => Promise<T>) =>
      Promise.all(Object.values(members).map(({ client }) => read(client)));
    const nodePorts = () =>
      inMembers(async (client) => (await client.get(Service, key)).spec.ports?.[0]?.nodePort);
    const apply = (text: string, ...flags: string[]) =>
      onHub.gantry('apply', '-f', onHub.file(parse(text)), ...waitFlags, ...flags);

    /** Returns the available replicas and the version in ohio and in paris. */
    async function running(): Promise<string> {
      const all = await inMembers((client) => client.get(Deployment, key));
      return all
        .map(
          ({ spec, status }) => `${status.availableReplicas}×${spec.template.metadata.labels?.['version']}`,
        )
        .join(' ');
    }

    beforeAll(async () => {
      const { client } = members['ohio']!;
      const body = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
      for (const { metadata } of (await client.list(Node)).items)
        await client.patch(Node, metadata, { type: 'merge', body }, { subresource: 'status' });
      await startKubelet();
      await eventuallyPasses(async () =>
        expect(await output('get member ohio -o jsonpath={.status.nodes}')).toMatch(/^1/),
      );
    });

    it('is spread by weight, and keeps its node ports in a rollout', async () => {
      expect(await apply(fleetDeployment('v1'))).toMatchObject({ exitCode: 0 });
      expect(await output('get fd')).toMatch(/web +3\/3 +ohio=2\/2,paris=1\/1 +Available/);
      const ports = await nodePorts();
      expect(await apply(fleetDeployment('v2'))).toMatchObject({ exitCode: 0 });
      expect(await running()).toBe('2×v2 1×v2');
      expect(await nodePorts()).toEqual(ports);
    });

    it('is rolled back by apply --atomic --wait', { tags: ['release'] }, async () => {
      const { exitCode, stdout, stderr } = await apply(
        fleetDeployment('bad', { cpu: '999', deadline: 3 }),
        '--atomic',
      );
      expect(exitCode).toBe(1);
      expect(stdout + stderr).toMatch(/web rolled back/);
      expect(await running()).toBe('2×v2 1×v2');
      expect(await output('get fd')).toMatch(/web +3\/3 .* Available/);
    });

    it('stops a failing rollout in the first region, and names the cause', {
      tags: ['release'],
    }, async () => {
      expect(await apply(fleetDeployment('v3', { cpu: '999', deadline: 3 }))).toMatchObject({ exitCode: 1 });
      await eventuallyPasses(async () =>
        expect(await output('why fd/web')).toMatch(/cluster\s+ohio.*Insufficient\s+cpu/s),
      );
      expect(await running()).toBe('2×v3 1×v2');
    });

    it('appears in the dashboard for each cluster', { tags: ['release'] }, async () => {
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

    it('rolls back, fails over during a partition, and fails back', { tags: ['release'] }, async () => {
      await output('rollout undo fd/web');
      await output('rollout status fd/web');
      await members['ohio']!.proxy.refuse();
      await eventuallyPasses(async () => expect(await running()).toBe('2×v2 3×v2'));
      expect(await problems()).toContain('fleetdeployment/web');
      await members['ohio']!.proxy.accept();
      await eventuallyPasses(async () => expect(await running()).toBe('2×v2 1×v2'));
    });

    it('changes the type of its Services, and restarts', { tags: ['release'] }, async () => {
      expect(await apply(fleetDeployment('v2').replace('NodePort', 'ClusterIP'), '--atomic')).toMatchObject({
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
      for (const { client } of Object.values(members))
        await eventuallyPasses(async () => expect((await client.list(Pod, { namespace })).items).toEqual([]));
    });
  });

  describe("the members' own workloads", { tags: ['release'] }, () => {
    const lyon = new LocalCluster('lyon');
    const service = (name: string, script: string): object =>
      manifest('gantry.dev/v1', 'Job', name, { spec: { type: 'Service', template: scriptTemplate(script) } });

    beforeAll(async () => {
      cleanups.push(() => lyon.remove());
      await lyon.up('--nodes', '1');
      await register('lyon', await configOf(lyon), '--region eu');
      for (const cluster of [paris, lyon])
        await new TestNamespace(cluster, namespace).deploy(service(`in-${cluster.name}`, 'exec sleep 3600'));
      await (await TestNamespace.create(lyon, 'unlisted')).apply(service('private', 'exit 1'));
    });

    it('appear in one table of usage, and a member without metrics is named', async () => {
      for (const [what, rows] of [
        ['nodes', /^lyon +n1 +\d+m .*\nparis +n1 +\d+m /m],
        ['tasks -A', /^lyon +default +in-lyon-0-0 +\d+m .*\nparis +default +in-paris-0-0 +\d+m /m],
      ] as const)
        await eventuallyPasses(async () =>
          expect(await hub.gantry(`top ${what} --all-clusters`.split(' '))).toEqual({
            exitCode: 1,
            stdout: expect.stringMatching(rows),
            stderr: expect.stringMatching(/^error: member cluster "ohio": .* install metrics-server$/),
          }),
        );
    });

    it('include the nodes of a member that the current namespace may not use', async () => {
      const use = (name: string) => hub.kubectl('config', 'set-context', '--current', `--namespace=${name}`);
      expect(await use('kube-public')).toMatchObject({ exitCode: 0 });
      onTestFinished(async () => void (await use(namespace)));
      for (const command of ['top nodes', 'get nodes']) {
        const nodes = async (flags: string) => (await hub.gantry(`${command} ${flags}`.split(' '))).stdout;
        await eventuallyPasses(async () =>
          expect(await nodes('--all-clusters')).toMatch(/^lyon +n1 .*^paris +n1 /ms),
        );
        expect(await nodes('--cluster lyon')).toMatch(/\bn1 /);
        expect(await nodes('--all-clusters -n kube-public')).not.toContain('lyon');
      }
    });

    it('appear in one list of problems, also while a member is cut off', async () => {
      await new TestNamespace(paris, namespace).apply(service('crasher', 'exit 3'));
      const spec = { tcp: { host: 'missing', port: 80 }, periodSeconds: 5 };
      await new TestNamespace(lyon, namespace).apply(manifest('gantry.dev/v1', 'Probe', 'shop', { spec }));
      const labels = { app: 'huge' };
      const { containers } = template('true', '999').spec;
      await members['ohio']!.client.create(Deployment, {
        metadata: { namespace, name: 'huge' },
        spec: {
          progressDeadlineSeconds: 1,
          selector: { matchLabels: labels },
          template: { metadata: { labels }, spec: { containers } },
        },
      });
      const report = await eventuallyPasses(async () => {
        const { stdout, stderr } = await hub.succeed('why', '--all-clusters');
        expect(stderr).toBe('');
        expect(stdout).toMatch(
          /lyon\n\nprobe\/shop .*ohio\n\ndeployment\/huge .*paris\n\njob\/crasher .*code 3/s,
        );
        return stdout;
      });
      expect(report).not.toContain('private');

      await members['lyon']!.proxy.refuse();
      expect(await hub.gantry(['why', '--all-clusters'])).toMatchObject({
        exitCode: 1,
        stdout: expect.stringMatching(/deployment\/huge.*job\/crasher/s),
        stderr: expect.stringContaining('member cluster "lyon" is not available'),
      });
      await paris.succeed('delete', 'job/crasher');
      await eventuallyPasses(async () =>
        expect(await output('why --cluster paris')).toBe('No problems found in member cluster paris.'),
      );
    });

    it('are listed with a node that is not ready', async () => {
      const { client } = members['ohio']!;
      const { metadata } = (await client.list(Node)).items[0]!;
      const body = {
        status: { conditions: [{ type: 'Ready', status: 'False', reason: 'KubeletNotReady' }] },
      };
      await client.patch(Node, metadata, { type: 'merge', body }, { subresource: 'status' });
      expect(await output('why --cluster ohio')).toContain(`node/${metadata.name} is`);
    });
  });

  it('removes the members, and revokes its credentials in them', async () => {
    for (const [name, { file }] of Object.entries(members))
      expect(await output(`member remove ${name} --member-kubeconfig ${file}`)).toContain('revoked');
  });
});
