/** Applications on a real cluster, from a real Git server: a Compose project with a build, and a Helm chart. */
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Application, ConfigMap, Job, Node, Secret } from '../../../api/kinds/resources.ts';
import { eventually } from '../../kit/eventually.ts';
import { GitServer } from '../../kit/git-server.ts';
import { needs, program, root } from '../../kit/prerequisites.ts';
import { pathOf } from '../../kit/program-root.ts';
import { commandInProcess } from '../command-in-process.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { TestNamespace } from './test-namespace.ts';

export function applicationsSuite(cluster: LocalCluster): void {
  describe.concurrent('an application', needs(root, program('buildah'), program('helm')), () => {
    let server: GitServer;
    let address = '';

    beforeAll(async () => {
      server = await GitServer.start(cluster.record.bridge!.address);
      address = (await cluster.json<Node>('get', 'node', 'n1')).status.addresses![0]!.address;
    });
    afterAll(() => server?.stop());

    /** Returns the status and the body, or an empty string if the request fails. */
    const send = (host: string, headers: Record<string, string> = {}, body?: string): Promise<string> =>
      new Promise((resolve) => {
        const options = {
          host: address,
          method: body ? 'POST' : 'GET',
          headers: { host, ...headers },
          agent: false,
        };
        request(options, async (response) =>
          resolve(`${response.statusCode} ${(await response.toArray()).join('').trim()}`),
        )
          .on('error', () => resolve(''))
          .end(body);
      });

    it('is built from Compose at a push, rolled back after a bad commit, previewed and deleted', async () => {
      const team = await TestNamespace.create(cluster, 'shop');
      const git = await server.repository('shop');
      await git.commit({
        'bin/busybox': readFileSync(await pathOf('busybox')),
        Dockerfile:
          'FROM scratch\nCOPY --chmod=755 bin /bin\nCOPY www /www\nCMD ["/bin/busybox", "sh", "/www/start"]',
        'www/start': 'trap exit TERM; /bin/busybox httpd -f -p 80 -h /www & wait',
        'compose.yaml': `services:
  web:
    build: .
    expose: [80]
    healthcheck: {test: [CMD, /bin/busybox, wget, -qO-, "127.0.0.1"]}
    x-gantry: {hosts: [shop.example]}`,
      });
      await git.push({ 'www/index.html': 'one' });
      const created = await team.output(
        'app',
        'create',
        'shop',
        '--git',
        git.url,
        '--interval=1h',
        '--previews=try/*',
      );
      expect(created).toMatch(
        /application\/shop runs release 1 \(commit \w{7}\)\n {2}http:\/\/shop.example$/,
      );
      await team.output('expose', 'job/shop-deployer', '--host', 'hooks.example');
      await eventually('the first version answers', async () => (await send('shop.example')) === '200 one');

      const secret = atob((await team.get<Secret>('secret', 'shop-webhook')).data!['secret']!);
      const signature = `sha256=${createHmac('sha256', secret).update('{}').digest('hex')}`;
      const notify = () =>
        eventually('the webhook is accepted', async () =>
          /^202/.test(await send('hooks.example', { 'x-hub-signature-256': signature }, '{}')),
        );
      await git.push({ 'www/index.html': 'two' });
      await notify();
      await eventually('the second version answers', async () => (await send('shop.example')) === '200 two');
      await team.waitFor('application/shop', 'condition=Released');

      await git.git('checkout', '-b', 'try/three');
      await git.push({ 'www/index.html': 'three' });
      await git.git('checkout', 'main');
      await git.push({ 'www/start': 'echo cannot start; exit 7' });
      const failed = await team.gantry('app', 'sync', 'shop');
      expect(failed.stderr).toMatch(
        /release 3 .* was rolled back: task\/web-.* keeps failing.*cannot start/s,
      );
      expect([failed.exitCode, await send('shop.example')]).toEqual([1, '200 two']);
      await eventually(
        'the preview answers',
        async () => (await send('try-three.shop.example')) === '200 three',
      );

      // Public case 65
      const preview = (await team.get<Application>('application', 'shop')).status.previews![0]!.namespace;
      const page = async (from: string, to: string) => {
        const wget = `/bin/busybox timeout 3 /bin/busybox wget -qO- web.${to}.svc.cluster.local`.split(' ');
        const options = { env: cluster.environment, timeoutMs: 60_000 };
        return (await commandInProcess(['exec', 'job/web', '-n', from, '--', ...wget], options)).stdout;
      };
      await eventually(
        'production reaches its preview',
        async () => (await page('shop', preview)) === 'three',
      );
      expect(await page(preview, 'shop')).toBe('');
      await eventually('the preview reaches itself', async () => (await page(preview, preview)) === 'three');

      expect(await team.output('app', 'delete', 'shop')).toContain('job/web deleted');
      expect(await team.list<Job>('jobs')).toEqual([]);
      await eventually(
        'the preview is gone',
        async () => (await team.list('namespaces', '-l', 'gantry.dev/preview-of')).length === 0,
      );
    }, 600_000);

    it('holds no task while it is idle, and wakes for a webhook', async () => {
      const team = await TestNamespace.create(cluster, 'idle');
      const git = await server.repository('idle');
      const push = (level: string) =>
        git.push({
          'app.json': {
            apiVersion: 'v1',
            kind: 'ConfigMap',
            metadata: { name: 'settings' },
            data: { level },
          },
        });
      await push('1');
      await team.output('app', 'create', 'shop', '--git', git.url, '--interval=1h');
      await team.output('expose', 'job/shop-deployer', '--host', 'idle.example');
      const secret = atob((await team.get<Secret>('secret', 'shop-webhook')).data!['secret']!);
      await team.waitFor('job/shop-deployer', 'jsonpath={.status.scale.replicas}=0');
      await eventually('the task is gone', async () => (await team.list('tasks')).length === 0);
      expect(await team.output('why', 'application/shop')).toMatch(/^application\/shop is Healthy/);
      await eventually('the log of the last task is kept', async () =>
        (await team.output('logs', 'job/shop-deployer')).includes('starting release 1'),
      );

      await push('2');
      expect(await send('idle.example', { 'x-gitlab-token': secret }, '{}')).toMatch(/^202/);
      await team.waitFor('configmap/settings', 'jsonpath={.data.level}=2');
    }, 600_000);

    it('waits for a staged release, and takes the other services back with it', {
      tags: ['release'],
      timeout: 600_000,
    }, async () => {
      const team = await TestNamespace.create(cluster, 'staged');
      const git = await server.repository('staged');
      const push = (version: string) => {
        const common = {
          image: 'busybox',
          pull_policy: 'never',
          restart: 'always',
          stop_grace_period: '1s',
          environment: { VERSION: version },
        };
        const web = {
          ...common,
          command: ['sh', '-c', 'echo $$VERSION >/tmp/index.html; exec httpd -f -p 80 -h /tmp'],
          expose: [80],
          deploy: { resources: { reservations: { cpus: '0.01' } } },
          'x-gantry': {
            hosts: ['staged.example'],
            priority: 'production',
            scale: { min: 2, max: 3, cpu: '900%' },
            release: { steps: [{ replicas: 1, pause: 'manual' }] },
          },
        };
        return git.push({
          'compose.yaml': { services: { web, worker: { ...common, command: 'sleep 9999' } } },
        });
      };
      const workerVersion = async () =>
        (await team.get<Job>('job', 'worker')).spec.template.spec.containers[0]?.env?.[0]?.value;
      const status = async () => (await team.get<Application>('application', 'shop')).status;
      await push('1');
      await team.output('app', 'create', 'shop', '--git', git.url, '--interval=1s');
      await team.waitFor('job/web', 'jsonpath={.status.readyReplicas}=2');
      await push('2');
      await team.waitFor('job/web', 'jsonpath={.status.release.phase}=Paused');
      expect([await workerVersion(), (await status()).releases?.at(-1)?.phase]).toEqual(['2', 'Underway']);
      await team.output('rollout', 'abort', 'job/web');
      await eventually(
        'the release is rolled back',
        async () => (await status()).releases?.at(-1)?.phase === 'RolledBack',
      );
      expect([await workerVersion(), await send('staged.example')]).toEqual(['1', '200 1']);

      await push('3');
      await eventually(
        'the next release is paused',
        async () =>
          (await workerVersion()) === '3' &&
          (await team.get<Job>('job', 'web')).status.release?.phase === 'Paused',
      );
      await team.output('rollout', 'promote', 'job/web');
      await eventually('the release succeeds', async () => (await status()).release === 3);
      await team.output('app', 'rollback', 'shop', '--timeout=180s');
      expect([await workerVersion(), await send('staged.example')]).toEqual(['1', '200 1']);
    });

    it('is rendered by Helm, with values, lookups and hooks', async () => {
      const team = await TestNamespace.create(cluster, 'chart');
      const git = await server.repository('chart');
      await git.push({
        'chart/Chart.yaml': { apiVersion: 'v2', name: 'shop', version: '1.0.0' },
        'chart/values.yaml': { colour: 'red', size: 1, exit: 0 },
        'production.yaml': { size: 2 },
        'chart/templates/settings.yaml': `{{- $old := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data:
  text: "{{ .Values.colour }} {{ .Values.size }} {{ .Release.IsUpgrade }}"
  token: {{ dig "data" "token" (randAlpha 12) $old }}`,
        'chart/templates/migrate.yaml': `apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: hook-succeeded}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: busybox, imagePullPolicy: Never, command: [sh, -c, "exit {{ .Values.exit }}"]}]`,
      });
      await team.output(
        'app',
        'create',
        'shop',
        '--git',
        git.url,
        '--path=chart',
        '--path=production.yaml',
        '--set=colour=a,b',
        '--no-wait',
      );
      await team.output('app', 'sync', 'shop');
      const settings = async () => (await team.get<ConfigMap>('configmap', 'shop')).data;
      const { token } = (await settings())!;

      await git.push({ 'production.yaml': { size: 3 } });
      expect(await team.output('app', 'sync', 'shop')).toContain('job.batch/migrate');
      expect(await settings()).toEqual({ text: 'a,b 3 true', token });
      await git.push({ 'production.yaml': { size: 4, exit: 1 } });
      expect((await team.gantry('app', 'sync', 'shop')).stderr).toMatch(
        /was rolled back: job.batch\/migrate: failed/,
      );
      expect(await settings()).toEqual({ text: 'a,b 3 true', token });
      expect((await team.get<Application>('application', 'shop')).status.releases?.at(-1)?.phase).toBe(
        'RolledBack',
      );
    }, 600_000);
  });
}
