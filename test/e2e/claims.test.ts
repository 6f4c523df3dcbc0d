// @module-tag ci
/**
 * Tests PersistentVolumeClaims on a real cluster with kubectl. Data survives tasks, agent restarts and node
 * reboots, and is deleted with its claim.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Node } from '../../api/kinds/resources.ts';
import { affinityTo } from '../../api/kinds/storage/volume-names.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { dataTask } from '../../controllers/storage/volumes/data-task.ts';
import { readAll } from '../../lib/read-all.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';
import { powerOffNode } from './power-off.ts';

const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'data' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Mi' } } },
};

/** Returns a pod that appends its name to a file in the volume and keeps running. */
function pod(
  name: string,
  { readOnly = false, subPath = '', securityContext = {}, isProbed = false } = {},
): object {
  const mount = { name: 'data', mountPath: '/data', ...(subPath === '' ? {} : { subPath }) };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      securityContext,
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 'main',
          command: ['sh', '-c', `echo ${name} >> /data/log; exec sleep 100000`],
          volumeMounts: [mount],
          ...(isProbed ? { readinessProbe: { exec: { command: ['true'] } } } : {}),
        },
      ],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data', readOnly } }],
    },
  };
}

describe('a claim', () => {
  const cluster = new LocalCluster('claims');
  const outside = mkdtempSync(join(tmpdir(), 'gantry-host-volume-'));
  const up = () => cluster.up('--nodes', '2', '--agent-flag', `allow-host-path=${outside}:rw`);
  beforeAll(up);
  afterAll(() => cluster.remove().finally(() => rmSync(outside, { recursive: true })));

  const kubectl = async (...args: string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await cluster.kubectl(...args);
    if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
    return stdout;
  };
  const apply = (...items: object[]): Promise<unknown> =>
    cluster.gantry(['apply', '-f', '-'], {
      input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    });
  const run = async (name: string, options = {}): Promise<void> => {
    await apply(pod(name, options));
    await kubectl('wait', `pod/${name}`, '--for=condition=Ready', '--timeout=180s');
  };
  const log = async (name: string): Promise<string[]> =>
    (await kubectl('exec', name, '--', 'cat', '/data/log')).split('\n').filter(Boolean);
  const nodeOf = (name: string): Promise<string> =>
    kubectl('get', 'pod', name, '-o', 'jsonpath={.spec.nodeName}');
  const volumesOn = (node: string): string[] => {
    const directory = join(cluster.directory, 'nodes', node, 'persistent');
    return existsSync(directory) ? readdirSync(directory) : [];
  };

  it('gives later tasks the data of earlier ones, on the same node', async () => {
    await apply(claim);
    await run('one', { securityContext: { fsGroup: 2000 } });
    expect(await kubectl('exec', 'one', '--', 'stat', '-c', '%a %g', '/data')).toBe('2777 2000');
    const node = await nodeOf('one');
    await kubectl('delete', 'pod', 'one');
    await run('two');
    await run('three', { subPath: 'deep/er', isProbed: true });
    expect(await log('two')).toEqual(['one', 'two']);
    expect(await log('three')).toEqual(['three']);
    expect([await nodeOf('two'), await nodeOf('three')]).toEqual([node, node]);
    expect(await kubectl('get', 'pvc,pv', '--no-headers')).toMatch(/Bound.*8Mi.*\n.*Bound/);
    expect(await kubectl('exec', 'two', '--', 'cat', '/data/deep/er/log')).toBe('three');
  });

  it("is in the metrics that a service account scrapes from the node's port, with those of its pods", async () => {
    const { status } = await cluster.json<Node>('get', 'node', await nodeOf('two'));
    const host = status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
    const port = status.daemonEndpoints?.kubeletEndpoint?.Port;
    const ca = await kubectl('get', 'configmap', 'kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}');
    await kubectl('create', 'clusterrole', 'scrape', '--verb=get', '--resource=nodes/metrics');
    await kubectl(
      'create',
      'clusterrolebinding',
      'scrape',
      '--clusterrole=scrape',
      '--serviceaccount=default:default',
    );
    const headers = { authorization: `Bearer ${await kubectl('create', 'token', 'default')}` };
    const expectSeries = (path: string, series: RegExp) =>
      eventually(`${path} has ${series}`, async () => {
        const body = await new Promise<Buffer>((resolve, reject) =>
          get({ host, port, path, ca, headers, agent: false }, (answer) => resolve(readAll(answer))).on(
            'error',
            reject,
          ),
        );
        return series.test(body.toString());
      });
    await expectSeries('/metrics', /^kubelet_volume_stats_capacity_bytes\{.*claim="data"\} 8388608$/m);
    await expectSeries(
      '/metrics/cadvisor',
      /^container_network_receive_bytes_total\{.*pod="two",interface="eth0"/m,
    );
    await expectSeries('/metrics/cadvisor', /^container_memory_cache\{container="main".*pod="two"/m);
    await expectSeries(
      '/metrics/probes',
      /^prober_probe_total\{.*pod="three".*"Readiness",result="successful"\} [1-9]/m,
    );
  });

  it('survives a killed agent and a power loss of its node', async () => {
    const node = await nodeOf('two');
    const agent = cluster.parts.parts[`node-${node}`];
    if (!agent) throw new Error(`no agent of ${node}`);
    signal(agent, 'SIGKILL');
    expect(await eventually('the agent is back', () => log('two'))).toEqual(['one', 'two']);
    await powerOffNode(cluster, node);
    await up();
    await eventually('its task runs again', async () => (await log('two')).length === 3);
    expect(await log('two')).toEqual(['one', 'two', 'two']);
  });

  it('cannot be written through a read-only mount', async () => {
    await apply(pod('reader', { readOnly: true }));
    await kubectl('wait', 'pod/reader', '--for=condition=Ready', '--timeout=180s');
    const { stderr } = await cluster.kubectl('exec', 'reader', '--', 'touch', '/data/mine');
    expect(stderr).toContain('Read-only file system');
  });

  it('is open to a data task, which cannot follow links to the node or expand its input', async () => {
    const name = await kubectl('get', 'pvc', 'data', '-o', 'jsonpath={.spec.volumeName}');
    writeFileSync(join(outside, 'private'), 'of the node');
    await kubectl('exec', 'two', '--', 'ln', '-s', join(outside, 'private'), '/data/link');
    const task = dataTask({
      name: 'reader',
      purpose: 'test',
      node: await nodeOf('two'),
      script: 'head -n 1 /source/log; echo "$INPUT"; cat /source/link 2>/dev/null || echo unreadable',
      env: { PASSWORD: 'secret', INPUT: '$(PASSWORD)' },
      mounts: { '/source': { persistentVolume: { name, readOnly: true } } },
    });
    await apply({ apiVersion: 'gantry.dev/v1', kind: 'Task', ...task });
    const system = ['-n', 'kube-system', 'pod/reader'];
    await kubectl('wait', ...system, '--for=jsonpath={.status.phase}=Succeeded', '--timeout=180s');
    expect((await kubectl('logs', ...system)).split('\n')).toEqual(['one', '$(PASSWORD)', 'unreadable']);
    await kubectl('delete', ...system);
  });

  it('is not deleted while a task uses it, and is then deleted with its data', async () => {
    const node = await nodeOf('two');
    expect(volumesOn(node)).toEqual([expect.any(String), expect.stringMatching(/\.image$/)]);
    await kubectl('delete', 'pvc', 'data', '--wait=false');
    expect(await kubectl('get', 'pvc', 'data', '--no-headers')).toContain('Terminating');
    await kubectl('delete', 'pod', 'two', 'three', 'reader');
    await kubectl('wait', 'pv', '--all', '--for=delete', '--timeout=180s');
    expect(await kubectl('get', 'pvc,pv')).toBe('');
    expect(volumesOn(node)).toEqual([]);
  });

  it('with the Retain policy leaves its volume, which a new claim can bind once claimRef is cleared', async () => {
    await apply(claim);
    await run('keeper');
    const name = await kubectl('get', 'pvc', 'data', '-o', 'jsonpath={.spec.volumeName}');
    await kubectl('patch', 'pv', name, '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}');
    await kubectl('delete', 'pod', 'keeper');
    await kubectl('delete', 'pvc', 'data');
    await kubectl('wait', 'pv', name, '--for=jsonpath={.status.phase}=Released', '--timeout=180s');
    await kubectl('patch', 'pv', name, '-p', '{"spec":{"claimRef":null}}');
    await kubectl('wait', 'pv', name, '--for=jsonpath={.status.phase}=Available', '--timeout=180s');
    await apply({ ...claim, spec: { ...claim.spec, volumeName: name } });
    await run('finder');
    expect(await log('finder')).toEqual(['keeper', 'finder']);
  });

  it('mounts a hostPath volume on the node that its affinity selects', async () => {
    await kubectl('delete', 'pod/finder', 'pvc/data');
    const hostPath = { path: join(outside, 'new'), type: 'DirectoryOrCreate' };
    const spec = {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '8Mi' },
      hostPath,
      nodeAffinity: affinityTo('n2'),
    };
    await apply(
      { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'outside' }, spec },
      { ...claim, spec: { ...claim.spec, storageClassName: '', volumeName: 'outside' } },
    );
    await run('guest');
    expect(await nodeOf('guest')).toBe('n2');
    await eventually('it has written', () => readFileSync(join(hostPath.path, 'log'), 'utf8') === 'guest\n');
  });
});
