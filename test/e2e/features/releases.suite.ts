/** Releases on one cluster: staged releases behind an Ingress, signed images, atomic applies, migrations and locks. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import type { Ingress, Job, Node, Task } from '../../../api/kinds/resources.ts';
import { formatAmount, resourceAmounts } from '../../../api/meta/quantity.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { startBrowser } from '../../kit/browser.ts';
import { createSigner } from '../../kit/cosign.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { builtCommand } from '../built-command.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { imagePolicy, serverTemplate, serviceManifest, sleepingDeployment } from './release-manifests.ts';
import { manifest, scriptTemplate, TestNamespace, waitFlags } from './test-namespace.ts';

const tasksOf = (team: TestNamespace, app: string) => team.list<Task>('tasks', '-l', `app=${app}`);

async function rollOut(team: TestNamespace, object: string, fields: Record<string, unknown>) {
  const [kind = '', name = ''] = object.split('/');
  await team.apply(serviceManifest(kind, name, fields));
  return team.gantry('rollout', 'status', object, '--timeout=180s');
}

/** Returns 0 if the request fails. */
const statusAt = (address: string, host: string, options = {}): Promise<number> =>
  new Promise((resolve) => {
    request({ host: address, headers: { host }, ...options }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    )
      .on('error', () => resolve(0))
      .end();
  });

export function releasesSuite(cluster: LocalCluster, namespace: string): void {
  describe.concurrent('a staged release', () => {
    const release = {
      steps: [{ traffic: '10%' }, { replicas: 2 }],
      gates: [{ errorRate: { max: '1%' } }],
      periodSeconds: 2,
    };

    it.each(['job', 'deploy'])(
      'of a %s is rolled back at its first step if it raises the error rate, and is promoted otherwise',
      async (kind) => {
        const team = await TestNamespace.create(cluster, `staged-${kind}`);
        const [name, host] = [`web-${kind}`, `${kind}.example`];
        const releaseWith = (status: number) =>
          rollOut(team, `${kind}/${name}`, { release, template: serverTemplate(name, status) });
        await releaseWith(200);
        await team.output('expose', `${kind}/${name}`, '--host', host);
        const address = await eventually(
          'an address',
          async () => (await team.get<Ingress>('ingress', name)).status.loadBalancer?.ingress?.[0]?.ip,
        );
        await eventually('a response', async () => (await statusAt(address, host)) === 200);
        const statuses: number[] = [];
        let isOver = false;
        const load = (async () => {
          for (; !isOver; await sleep(systemClock, 5)) statuses.push(await statusAt(address, host));
        })();
        const servesOnly = (status: number) =>
          eventually(`only ${status}`, async () => statuses.slice(-100).every((each) => each === status));
        try {
          const bad = await releaseWith(500);
          expect(bad.stderr).toContain('the release failed at step 1 of 2: the error rate is 100%');
          expect(bad.exitCode).toBe(1);
          await servesOnly(200);
          expect(statuses.filter((status) => status !== 200).length / statuses.length).toBeLessThan(0.12);
          expect(
            (await tasksOf(team, name)).filter(({ spec }) => spec.attempt === 0).length,
          ).toBeGreaterThanOrEqual(2);
          expect(await releaseWith(202)).toMatchObject({ exitCode: 0 });
          await servesOnly(202);
        } finally {
          isOver = true;
          await load;
        }
      },
    );
  });

  describe.concurrent('a Compose service with a host name and a health check', () => {
    it('is replaced without a failed request, and outlives a version that never gets healthy', async () => {
      const team = await TestNamespace.create(cluster, 'compose-hosts');
      const file = join(cluster.environment['HOME']!, 'compose.yaml');
      const deploy = (status: number, test: string, ...flags: string[]) => {
        const script = `mkdir -p /tmp/cgi-bin && cd /tmp && printf '#!/bin/sh\\necho Status: ${status} OK; echo' > cgi-bin/a
        chmod +x cgi-bin/a && exec httpd -f -p 8080`;
        const web = {
          image: 'busybox',
          pull_policy: 'never',
          init: true,
          command: ['sh', '-c', script],
          healthcheck: { test },
          'x-gantry': { hosts: ['compose.example'], port: 8080 },
        };
        writeFileSync(file, JSON.stringify({ name: 'shop', services: { web } }));
        return team.output('apply', '-f', file, ...flags);
      };
      const healthy = 'wget -qO- http://127.0.0.1:8080/cgi-bin/a';
      await deploy(200, healthy, ...waitFlags);
      const address = await eventually(
        'an address',
        async () => (await team.get<Ingress>('ingress', 'web')).status.loadBalancer?.ingress?.[0]?.ip,
      );
      // The proxy does not retry a POST, so a retry cannot hide a failure.
      const post = () => statusAt(address, 'compose.example', { method: 'POST', path: '/cgi-bin/a' });
      await eventually('a response', async () => (await post()) === 200);
      const statuses: number[] = [];
      let isOver = false;
      const load = (async () => {
        for (; !isOver; await sleep(systemClock, 20)) statuses.push(await post());
      })();
      try {
        await deploy(500, 'false');
        await eventually('the unhealthy version runs', async () => {
          const tasks = await team.list<Task>('tasks');
          return tasks.filter(({ status }) => status.phase === 'Running').length === 2;
        });
        const before = statuses.length;
        await eventually('more requests', async () => statuses.length > before + 30);
        await deploy(202, healthy, ...waitFlags);
        await eventually('the old tasks are gone', async () => (await team.list('tasks')).length === 1);
      } finally {
        isOver = true;
        await load;
      }
      expect([...new Set(statuses)]).toEqual([200, 202]);
    });
  });

  describe.concurrent('a release pipeline', () => {
    it(
      "runs only signed images of the cluster's registry, and rolls two Deployments back together",
      needs(program('cosign')),
      async () => {
        const team = await TestNamespace.create(cluster, 'signed', { environment: 'production' });
        const path = (name: string): string => join(cluster.environment['HOME']!, name);
        const { server, ca = '' } = await loadClusterConfig([path('kubeconfig')]);
        mkdirSync(path('ca'));
        writeFileSync(path('ca/ca.crt'), ca);
        await cluster.kubectl(
          'create',
          'rolebinding',
          'ci',
          '-n',
          team.name,
          '--clusterrole=edit',
          `--serviceaccount=${team.name}:default`,
        );
        const user = await eventually('a token', async () => {
          const { exitCode, stdout } = await cluster.kubectl('create', 'token', 'default', '-n', team.name);
          return exitCode === 0 && `ci:${stdout}`;
        });
        const address = `${new URL(server).host}/${team.name}/shop:1`;
        await buildBusyboxImage({ binary: '/bin/busybox', archive: path('busybox.tar') });
        await execa('skopeo', [
          'copy',
          `--dest-cert-dir=${path('ca')}`,
          `--dest-creds=${user}`,
          `oci-archive:${path('busybox.tar')}`,
          `docker://${address}`,
        ]);
        const signer = await createSigner({ directory: path('.'), caFile: path('ca/ca.crt'), user }, 'keys');
        const namespaceSelector = { matchLabels: { environment: 'production' } };
        await team.apply(
          imagePolicy('stored', { images: ['**'], namespaceSelector, publicKeys: [signer.publicKey] }),
        );

        const shop = (name: string, options = {}) => sleepingDeployment(name, 'shop:1', options);
        await eventuallyPasses(() =>
          expect(team.output('apply', '--dry-run=server', '-f', team.file(shop('web')))).rejects.toThrow(
            'has no signature',
          ),
        );
        expect(
          (await cluster.gantry(['run', '-n', team.name, '--no-upload', '--', 'true'])).stderr,
        ).toContain('without an image');
        await signer.sign(address);
        const applyAtomically = (...items: object[]) =>
          team.gantry('apply', '-f', team.file(...items), '--atomic', ...waitFlags);
        expect(await applyAtomically(shop('web'), shop('api'))).toMatchObject({ exitCode: 0, stderr: '' });
        const [before] = await tasksOf(team, 'web');
        expect(before!.spec.containers[0]!.image).toContain('shop:1@sha256:');

        const { exitCode, stdout, stderr } = await applyAtomically(
          shop('web', { isBroken: true }),
          shop('api', { seconds: 2000 }),
        );
        expect(exitCode).toBe(1);
        expect(stdout.match(/ rolled back$/gm), stdout + stderr).toHaveLength(2);
        await eventuallyPasses(async () => {
          expect((await tasksOf(team, 'web')).map(({ metadata }) => metadata.uid)).toEqual([
            before!.metadata.uid,
          ]);
          expect((await tasksOf(team, 'api')).map(({ spec }) => spec.containers[0]!.command)).toEqual([
            ['sleep', '1000'],
          ]);
        });
      },
    );

    it('starts each version after its migration, and keeps the previous one if the migration fails', async () => {
      const team = await TestNamespace.create(cluster, 'migrations');
      const release = (version: number, migration: string) => [
        manifest('gantry.dev/v1', 'Job', 'api', {
          spec: {
            type: 'Service',
            after: [{ job: 'migrate' }],
            template: scriptTemplate(`echo version ${version}; exec sleep 3600`),
          },
        }),
        manifest('gantry.dev/v1', 'Job', 'migrate', {
          metadata: { name: 'migrate', annotations: { 'gantry.dev/rerun': 'on-change' } },
          spec: { backoffLimit: 0, template: scriptTemplate(migration) },
        }),
      ];
      await team.deploy(...release(1, 'true'));
      await expect(team.deploy(...release(2, 'echo no such table; exit 3'))).rejects.toThrow(
        'exited with code 3',
      );
      await team.waitFor('job/api', 'condition=DependenciesMet=False');
      expect(await team.output('logs', 'job/api')).toMatch(/^[^\n]*version 1$/);
      await team.deploy(...release(2, 'echo migrated'));
      expect((await team.get<Job>('job', 'migrate')).status.phase).toBe('Complete');
      await eventuallyPasses(async () => expect(await team.output('logs', 'job/api')).toContain('version 2'));
    });
  });

  describe.concurrent('a lock', () => {
    /** Sends the signal to the holder of a lock, and checks that the next holder does not overlap with it. */
    async function handOver(
      signal: NodeJS.Signals,
      ttl: string,
      exitCode: number | undefined,
    ): Promise<void> {
      const lock = ['lock', signal.toLowerCase(), `--ttl=${ttl}`];
      // The kernel holds this file lock for as long as any process of the program lives.
      const script = `trap 'exit 7' TERM; exec 9>"$HOME/${signal}"; flock -n 9 || exit 9; echo $GANTRY_LOCK_TOKEN`;
      const [command, ...args] = builtCommand(...lock, '--', 'sh', '-c', `${script}; sleep 600 & wait`);
      const holder = execa(command, args, { env: cluster.environment, reject: false });
      const [token] = await once(holder.stdout, 'data');
      const busy = await cluster.gantry([...lock, '--no-wait', '--', 'true']);
      holder.kill(signal);
      const next = await cluster.gantry([...lock, '--', 'sh', '-c', script]);
      holder.kill('SIGCONT');
      expect([busy.exitCode, next.exitCode, (await holder).exitCode]).toEqual([75, 0, exitCode]);
      expect(Number(next.stdout)).toBeGreaterThan(Number(token));
    }

    it('is handed over without overlap when its program ends', () => handOver('SIGTERM', '60s', 7));
    it('is handed over after its holder is killed', { tags: ['release'] }, () =>
      handOver('SIGKILL', '8s', undefined),
    );
    it('is handed over while its holder is suspended', { tags: ['release'] }, () =>
      handOver('SIGSTOP', '8s', 76),
    );
  });

  describe('updates of services', { tags: ['release'] }, () => {
    const team = new TestNamespace(cluster, namespace);

    it('the dashboard promotes a step of a Deployment, and aborts the next', async ({ onTestFinished }) => {
      const steps = [1, 2].map((replicas) => ({ replicas, pause: 'manual' }));
      await rollOut(team, 'deploy/manual', { release: { steps }, template: serverTemplate('manual', 200) });
      await cluster.succeed('rollout', 'restart', 'deploy/manual');
      const served = cluster.lines('dashboard');
      onTestFinished(async () => void (await served.end()));
      const browser = await startBrowser();
      onTestFinished(() => browser.close());
      const page = await browser.newPage();
      await page.goto(/http\S+/.exec(await served.next())![0]);
      await page.getByRole('navigation').getByRole('link', { name: 'Workloads' }).click();
      await page.getByRole('link', { name: 'manual', exact: true }).first().click();
      const dialog = page.getByRole('dialog');
      for (const [at, name] of ['Promote', 'Abort'].entries()) {
        await page
          .getByText(`step ${at + 1} of 2: waiting`)
          .first()
          .waitFor();
        await page.getByRole('button', { name }).click();
        await dialog.getByRole('button', { name, exact: true }).click();
        await dialog.getByText(/manual (promoted|is rolling back)/).waitFor();
        await dialog.getByRole('button', { name: 'Close', exact: true }).click();
      }
      const { stderr } = await cluster.gantry(['rollout', 'status', 'deploy/manual']);
      expect(stderr).toContain('a user aborted the release at step 2 of 2');
    });

    it('kubectl rollout status fails when a release is rolled back', async () => {
      const failing = { steps: [{ replicas: 1 }], gates: [{ probe: 'closed' }], periodSeconds: 5 };
      const spec = { tcp: { host: `missing.${namespace}.svc`, port: 80 } };
      await team.apply(manifest('gantry.dev/v1', 'Probe', 'closed', { spec }));
      await rollOut(team, 'deploy/watched', { release: failing, template: serverTemplate('watched', 200) });
      await cluster.succeed('rollout', 'restart', 'deploy/watched');
      const status = () => cluster.kubectl('rollout', 'status', 'deploy/watched');
      expect((await status()).stderr).toContain('exceeded its progress deadline');
      await eventually('the stable version', async () => (await status()).exitCode === 0);
    });

    it.concurrent.each(['job', 'deploy'])('a %s gets new resources without a restart', async (kind) => {
      const name = `sized-${kind}`;
      const resize = (memory: string) =>
        rollOut(team, `${kind}/${name}`, {
          resize: 'InPlace',
          template: serverTemplate(name, 200, { limits: { memory } }),
        });
      await resize('64Mi');
      const before = await tasksOf(team, name);
      expect(await resize('96Mi')).toMatchObject({ exitCode: 0 });
      const status = { containerStatuses: [{ restartCount: 0, resources: { limits: { memory: '96Mi' } } }] };
      expect(await tasksOf(team, name)).toMatchObject(
        before.map(({ metadata: { uid } }) => ({ metadata: { uid }, status })),
      );
      expect(await resize('64Mi')).toMatchObject({ exitCode: 0 });
      await eventually('replacements with the lower limit', async () =>
        (await tasksOf(team, name)).every(({ spec }) => spec.attempt !== 0),
      );
    });

    it('a service yields its surplus replicas to other work, and gets them back', async () => {
      const { items } = await cluster.json<{ items: Node[] }>('get', 'nodes');
      const { cpu = 0 } = resourceAmounts(items[0]?.status.allocatable);
      const requests = { cpu: formatAmount('cpu', Math.floor(cpu * 0.26)) };
      const run = async (name: string, fields: object) => {
        const containers = [{ name: 'main', command: ['sleep', '600'], resources: { requests } }];
        const template = {
          metadata: { labels: { app: name } },
          spec: { containers, lentRoom: 'Never', terminationGracePeriodSeconds: 1 },
        };
        const spec = { type: 'Service', priorityClassName: 'production', template, ...fields };
        await team.deploy(manifest('gantry.dev/v1', 'Job', name, { spec }));
      };
      const running = async () =>
        (await tasksOf(team, 'elastic'))
          .filter(({ status }) => status.phase === 'Running')
          .map(({ metadata }) => metadata.name);
      await run('elastic', { replicas: 3, surplus: { coreReplicas: 1, priorityClassName: 'best-effort' } });
      await run('urgent', { replicas: 2 });
      expect(await running()).toEqual(['elastic-0-0']);
      await cluster.succeed('delete', 'job/urgent');
      await eventually('the surplus replicas', async () => (await running()).length === 3);
    });
  });
}
