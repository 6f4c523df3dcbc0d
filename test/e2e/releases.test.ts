// @module-tag ci
/** Releases new versions of a service behind an Ingress, on a real cluster with HAProxy. */
import { writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Ingress, Node, Task } from '../../api/kinds/resources.ts';
import { formatAmount, resourceAmounts } from '../../api/meta/quantity.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { startBrowser } from '../kit/browser.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const release = {
  steps: [{ traffic: '10%' }, { replicas: 2 }],
  gates: [{ errorRate: { max: '1%' } }],
  periodSeconds: 2,
};

/** Returns a server that is always ready, and responds to every request with the status. */
function templateOf(name: string, status: number, resources = {}): object {
  const script = `printf 'global\\n maxconn 100\\ndefaults\\n mode http\\n timeout client 60s\\nfrontend web\\n bind :8080\\n http-request return status ${status}\\n' > /tmp/cfg
exec haproxy -db -f /tmp/cfg`;
  const container = {
    name: 'main',
    command: ['sh', '-c', script],
    ports: [{ name: 'http', containerPort: 8080 }],
    readinessProbe: { tcpSocket: { port: 'http' }, periodSeconds: 1 },
    resources,
  };
  return { metadata: { labels: { app: name } }, spec: { hostNetwork: false, containers: [container] } };
}

function manifestOf(kind: string, name: string, { template, ...update }: Record<string, unknown>): object {
  const spec = { replicas: 3, template };
  if (kind === 'job')
    return {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name },
      spec: { ...spec, type: 'Service', update },
    };
  const annotations = {
    'gantry.dev/release': JSON.stringify(update['release']),
    'gantry.dev/resize': update['resize'],
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, annotations },
    spec: { ...spec, selector: { matchLabels: { app: name } } },
  };
}

/** Returns 0 if the request fails. */
const statusAt = (address: string, host: string): Promise<number> =>
  new Promise((resolve) => {
    get({ host: address, headers: { host } }, (response) => resolve(response.resume().statusCode ?? 0)).on(
      'error',
      () => resolve(0),
    );
  });

describe('on a real cluster', { tags: ['release'], timeout: 300_000 }, () => {
  const cluster = new LocalCluster('releases');
  beforeAll(async () => void (await cluster.up('--nodes', '1', '--agent-flag', 'task-cidr=auto')));
  afterAll(() => cluster.remove());

  const tasksOf = async (name: string): Promise<Task[]> =>
    (await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', `app=${name}`)).items;

  async function rollOut(kind: string, name: string, fields: Record<string, unknown>) {
    const file = join(cluster.directory, '..', `${name}.json`);
    writeFileSync(file, JSON.stringify(manifestOf(kind, name, fields)));
    await cluster.succeed('apply', '-f', file);
    return cluster.gantry(['rollout', 'status', `${kind}/${name}`, '--timeout=60s']);
  }

  it.concurrent.each(['job', 'deploy'])(
    'a release of a %s that raises the error rate is rolled back at its first step',
    async (kind) => {
      const [name, host] = [`web-${kind}`, `${kind}.example`];
      const releaseWith = (status: number) =>
        rollOut(kind, name, { release, template: templateOf(name, status) });
      await releaseWith(200);
      await cluster.succeed('expose', `${kind}/${name}`, '--host', host);
      const address = await eventually(
        'an address',
        async () =>
          (await cluster.json<Ingress>('get', 'ingress', name)).status.loadBalancer?.ingress?.[0]?.ip,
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
        expect((await tasksOf(name)).filter(({ spec }) => spec.attempt === 0).length).toBeGreaterThanOrEqual(
          2,
        );
        expect(await releaseWith(202)).toMatchObject({ exitCode: 0 });
        await servesOnly(202);
      } finally {
        isOver = true;
        await load;
      }
    },
  );

  it('the dashboard promotes a step of a Deployment, and aborts the next', async ({ onTestFinished }) => {
    const steps = [1, 2].map((replicas) => ({ replicas, pause: 'manual' }));
    await rollOut('deploy', 'manual', { release: { steps }, template: templateOf('manual', 200) });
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
    const file = join(cluster.directory, '..', 'probe.json');
    const probe = { metadata: { name: 'closed' }, spec: { tcp: { host: 'missing.default.svc', port: 80 } } };
    writeFileSync(file, JSON.stringify({ apiVersion: 'gantry.dev/v1', kind: 'Probe', ...probe }));
    await cluster.succeed('apply', '-f', file);
    await rollOut('deploy', 'watched', { release: failing, template: templateOf('watched', 200) });
    await cluster.succeed('rollout', 'restart', 'deploy/watched');
    const status = () => cluster.kubectl('rollout', 'status', 'deploy/watched');
    expect((await status()).stderr).toContain('exceeded its progress deadline');
    await eventually('the stable version', async () => (await status()).exitCode === 0);
  });

  it.concurrent.each(['job', 'deploy'])('a %s gets new resources without a restart', async (kind) => {
    const name = `sized-${kind}`;
    const resize = (memory: string) =>
      rollOut(kind, name, { resize: 'InPlace', template: templateOf(name, 200, { limits: { memory } }) });
    await resize('64Mi');
    const before = await tasksOf(name);
    expect(await resize('96Mi')).toMatchObject({ exitCode: 0 });
    const status = { containerStatuses: [{ restartCount: 0, resources: { limits: { memory: '96Mi' } } }] };
    expect(await tasksOf(name)).toMatchObject(
      before.map(({ metadata: { uid } }) => ({ metadata: { uid }, status })),
    );
    expect(await resize('64Mi')).toMatchObject({ exitCode: 0 });
    await eventually('replacements with the lower limit', async () =>
      (await tasksOf(name)).every(({ spec }) => spec.attempt !== 0),
    );
  });

  it('a service yields its surplus replicas to other work, and gets them back', async () => {
    const { items } = await cluster.json<{ items: Node[] }>('get', 'nodes');
    const { cpu = 0 } = resourceAmounts(items[0]?.status.allocatable);
    const requests = { cpu: formatAmount('cpu', Math.floor(cpu * 0.26)) };
    const run = async (name: string, fields: object) => {
      const file = join(cluster.directory, '..', `${name}.json`);
      const containers = [{ name: 'main', command: ['sleep', '600'], resources: { requests } }];
      const template = {
        metadata: { labels: { app: name } },
        spec: { containers, lentRoom: 'Never', terminationGracePeriodSeconds: 1 },
      };
      const spec = { type: 'Service', priorityClassName: 'production', template, ...fields };
      writeFileSync(
        file,
        JSON.stringify({ apiVersion: 'gantry.dev/v1', kind: 'Job', metadata: { name }, spec }),
      );
      await cluster.succeed('apply', '--wait', '-f', file);
    };
    const running = async () =>
      (await tasksOf('elastic'))
        .filter(({ status }) => status.phase === 'Running')
        .map(({ metadata }) => metadata.name);
    await run('elastic', { replicas: 3, surplus: { coreReplicas: 1, priorityClassName: 'best-effort' } });
    await run('urgent', { replicas: 2 });
    expect(await running()).toEqual(['elastic-0-0']);
    await cluster.succeed('delete', 'job/urgent');
    await eventually('the surplus replicas', async () => (await running()).length === 3);
  });
});
