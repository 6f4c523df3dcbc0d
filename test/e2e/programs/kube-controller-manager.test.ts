// @module-tag release
/**
 * Runs kube-controller-manager with all its default controllers in place of Gantry's, against Gantry's API server,
 * scheduler and nodes. test/controllers/kubernetes compares the two sets of controllers in detail.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFailed } from 'vitest';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { newestKubectl } from '../local-cluster.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

describe('kube-controller-manager', needs(program('kube-controller-manager')), () => {
  const cluster = new IsolatedCluster('manager', () => ['--nodes', '1']);
  const inShop = (...args: string[]) => cluster.kubectl('-n', 'shop', ...args);
  const ended = new AbortController();
  let running: Promise<unknown> | undefined;
  let log = '';

  beforeAll(async () => {
    // Gantry's controllers stand by while another identity holds their Lease.
    const patch = JSON.stringify({ spec: { holderIdentity: 'nobody', leaseDurationSeconds: 3600 } });
    await cluster.field('.spec.holderIdentity', '-n', 'kube-system', 'lease/gantry-controllers');
    await cluster.kubectl('patch', '-n', 'kube-system', 'lease/gantry-controllers', '-p', patch);
    const ownLog = join(cluster.home, 'home/manager/logs/controllers.log');
    await eventually("Gantry's controllers stand by", () =>
      readFileSync(ownLog, 'utf8').includes('not leading'),
    );
    const flags = ['kubeconfig', 'authentication-kubeconfig', 'authorization-kubeconfig'].map(
      (name) => `--${name}=${join(cluster.home, 'kubeconfig')}`,
    );
    // The program creates this directory, by default under /usr.
    flags.push(`--flex-volume-plugin-dir=${join(cluster.home, 'plugins')}`);
    const manager = cluster.start(['kube-controller-manager', ...flags], { cancelSignal: ended.signal });
    manager.stderr.on('data', (part) => (log += part));
    running = manager.catch(() => {});
  });
  afterAll(async () => {
    ended.abort();
    await running;
  });

  it('rolls out a Deployment behind a Service, runs a Job under a quota, and collects the garbage', async () => {
    onTestFailed(() => console.error(log));
    await cluster.kubectl('create', 'namespace', 'shop');
    await cluster.field('.metadata.uid', '-n', 'shop', 'serviceaccount/default');
    await cluster.field('.data', '-n', 'shop', 'configmap/kube-root-ca.crt');
    await inShop('create', 'quota', 'pods', '--hard=pods=5');
    await cluster.field('.status.used.pods', '-n', 'shop', 'quota/pods');

    const server = 'trap exit TERM; echo "$PAGE" >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait';
    await inShop('create', 'deployment', 'web', '--image=busybox', '--replicas=2', '--', 'sh', '-c', server);
    await inShop('expose', 'deployment/web', '--port=80', '--target-port=8080');
    await inShop('rollout', 'status', 'deployment/web', '--timeout=180s');
    await inShop('set', 'env', 'deployment/web', 'PAGE=second');
    await inShop('rollout', 'status', 'deployment/web', '--timeout=180s');
    const address = await cluster.field('.spec.clusterIP', '-n', 'shop', 'service/web');
    await eventuallyPasses(async () => expect(await cluster.curl(`http://${address}`)).toBe('second'));
    // Gantry's own controllers would have run the Pods through a Job of gantry.dev.
    expect(await inShop('get', 'jobs.gantry.dev')).toBe('');

    await inShop('create', 'job', 'once', '--image=busybox', '--', 'true');
    await inShop('wait', '--for=condition=Complete', 'job.batch/once', '--timeout=180s');
    await inShop('delete', 'deployment/web');
    const used = () => cluster.field('.status.used.pods', '-n', 'shop', 'quota/pods');
    await eventually('the garbage collector frees the quota', async () => (await used()) === '0');
    expect(log).not.toMatch(/Failed to watch|is invalid|forbidden|rejected event/);
    // Gantry computes Endpoints too, so an update of them may conflict, but must find them.
    expect(await inShop('get', 'events')).not.toMatch(/FailedToUpdateEndpoint .*not found/);
  });

  // With a failure policy, the controller waits for the final phase of a deleted Pod before it judges the Pod.
  it('replaces an evicted Pod of a Job, and fails the Job for the exit code of a deleted one', async () => {
    onTestFailed(() => console.error(log));
    const rules = [
      { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] },
      { action: 'FailJob', onExitCodes: { operator: 'In', values: [7] } },
    ];
    const command = ['sh', '-c', 'trap "exit 7" TERM; sleep inf & wait'];
    const template = {
      spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'busybox', command }] },
    };
    const send = (path: string, object: object) =>
      cluster.run([newestKubectl(), 'create', '--raw', path, '-f', '-'], { input: JSON.stringify(object) });
    const spec = { podFailurePolicy: { rules }, template };
    await send('/apis/batch/v1/namespaces/shop/jobs', { metadata: { name: 'long' }, spec });
    const runningPod = (other: string) =>
      cluster.field(
        '.items[*].metadata.name',
        '-n',
        'shop',
        'pods',
        `--field-selector=status.phase=Running,metadata.name!=${other}`,
        '-l',
        'job-name=long',
      );

    const name = await runningPod('none');
    await send(`/api/v1/namespaces/shop/pods/${name}/eviction`, { metadata: { name } });
    await inShop('delete', 'pod', await runningPod(name));
    const failure = '.status.conditions[?(@.type=="Failed")].message';
    expect(await cluster.field(failure, '-n', 'shop', 'job.batch/long')).toContain('exit code 7');
  });

  it('deletes a namespace and its objects', async () => {
    onTestFailed(() => console.error(log));
    await cluster.kubectl('delete', 'namespace/shop', '--timeout=180s');
    await cluster.kubectl('create', 'namespace', 'shop');
    expect(await inShop('get', 'pods,services,endpoints,endpointslices,quota,jobs.batch')).toBe('');
  });
});
