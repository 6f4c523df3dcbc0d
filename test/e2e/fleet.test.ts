// @module-tag ci
/**
 * A hub with two members: a Gantry cluster with a real node, and kube-apiserver with its own scheduler and
 * controllers and a simulated kubelet. The hub reaches each member through a proxy that can cut it off.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BatchJob, Job, Pod } from '../../api/kinds/resources.ts';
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
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { FaultProxy } from '../kit/fault-proxy.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { LocalCluster } from './local-cluster.ts';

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

describe('a hub with a Gantry and a Kubernetes member', {
  tags: ['release'],
  ...needs(program('kube-apiserver')),
}, () => {
  const hub = new LocalCluster('hub');
  const paris = new LocalCluster('paris');
  const cleanups: (() => unknown)[] = [() => hub.remove(), () => paris.remove()];
  const members: Record<string, { client: HttpClient; proxy: FaultProxy; file: string }> = {};
  let client: HttpClient;

  const configOf = ({ environment }: LocalCluster) => loadClusterConfig([environment['KUBECONFIG']!]);
  const output = async (words: string) => (await hub.succeed(...words.split(' '))).stdout;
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

  it('explains what Kubernetes cannot run, and why a job failed in a member', async () => {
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

  it('loses and duplicates nothing across a partition and a crash of the hub', async () => {
    await submit('once', {
      runPolicy: 'AtMostOnce',
      template: template('until [ -e /dev/shm/go ]; do sleep 0.2; done'),
    });
    await hasStatus('once', { phase: 'Running' });
    for (const { proxy } of Object.values(members)) await proxy.refuse();
    const metadata = { name: 'late', annotations: { 'gantry.dev/placement': '{"regions":["us"]}' } };
    await client.create(BatchJob, { metadata, spec: { template: template('true') } });
    for (const name of ['once', 'big']) await hasStatus(name, { problem: { reason: 'MemberUnavailable' } });
    expect(await output('why')).toContain('membercluster/ohio');
    expect(await output('why job/once')).toContain('paris is not ready (Unreachable)');
    process.kill(hub.parts.parts['controllers']!.pid, 'SIGKILL');

    const kubelet = new ControllerRuntime({
      client: members['ohio']!.client,
      component: 'kubelet',
      logger: silentLogger,
    });
    cleanups.push(() => kubelet.stop());
    await kubelet.add(podKubelet()).start();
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
  });

  it('deletes the copies with their jobs, and removes the members', async () => {
    await output('delete jobs.batch late');
    await output('delete job big once small');
    for (const [name, { file }] of Object.entries(members)) {
      await eventually(`${name} has no pods`, async () => (await podsIn(name)).length === 0);
      expect(await output(`member remove ${name} --member-kubeconfig ${file}`)).toContain('revoked');
    }
  });
});
