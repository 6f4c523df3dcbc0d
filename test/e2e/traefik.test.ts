// @module-tag ci
/**
 * Runs an unmodified third-party ingress controller alongside Gantry's own. Requires Traefik, which `.ci/run`
 * installs.
 */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Ingress } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { scratchPath } from '../kit/scratch-path.ts';
import { LocalCluster } from './local-cluster.ts';

describe('Traefik', needs(program('traefik')), () => {
  const cluster = new LocalCluster('traefik');
  const directory = scratchPath('gantry-test-traefik-');
  const ended = new AbortController();
  let running: Promise<unknown> | undefined;
  let port = 0;

  /** Starts Traefik with the permissions and IngressClass described in docs/networking/ingress.md. */
  beforeAll(async () => {
    mkdirSync(directory, { mode: 0o700 });
    await cluster.up('--nodes', '1', '-f', 'docs/examples/traefik.yaml');
    const { stdout: token } = await cluster.kubectl('create', 'token', 'traefik', '-n', 'kube-system');
    const { stdout } = await cluster.kubectl('config', 'view', '--raw', '--minify', '-o', 'json');
    const config = JSON.parse(stdout);
    const kubeconfig = join(directory, 'kubeconfig');
    writeFileSync(
      kubeconfig,
      JSON.stringify({ ...config, users: [{ ...config.users[0], user: { token } }] }),
    );
    [port = 0] = await freePorts(1);
    const flags = {
      'global.checknewversion': false,
      'global.sendanonymoususage': false,
      'entrypoints.web.address': `127.0.0.1:${port}`,
      'providers.kubernetesingress': true,
      'providers.kubernetesingress.ingressclass': 'traefik',
      'providers.kubernetesingress.ingressendpoint.ip': '192.0.2.80',
    };
    running = execa(
      'traefik',
      Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
      { env: { KUBECONFIG: kubeconfig, HOME: directory }, reject: false, cancelSignal: ended.signal },
    );
  });
  afterAll(async () => {
    ended.abort();
    await running;
    rmSync(directory, { recursive: true });
    await cluster.remove();
    expect(cluster.traces()).toEqual([]);
  });

  const ask = (host: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const asked = get({ host: '127.0.0.1', port, headers: { host } }, async (response) => {
        let text = '';
        for await (const part of response) text += part;
        resolve(text.trim());
      });
      asked.on('error', reject);
    });

  it('serves an Ingress of its class, reports its address, and ignores other classes', async () => {
    const containers = [
      {
        name: 'main',
        image: 'busybox',
        command: [
          'sh',
          '-c',
          'mkdir /tmp/www; echo "$GANTRY_TASK_NAME" > /tmp/www/index.html; exec httpd -f -p "$PORT" -h /tmp/www',
        ],
        ports: [{ name: 'http', containerPort: 80, hostPort: 0 }],
        readinessProbe: { tcpSocket: { port: 'http' }, periodSeconds: 1 },
      },
    ];
    const rule = (host: string) => ({
      host,
      http: {
        paths: [
          { path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } },
        ],
      },
    });
    const ingress = (name: string, ingressClassName: string) => ({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata: { name },
      spec: { ingressClassName, rules: [rule(`${name}.example`)] },
    });
    const items = [
      {
        apiVersion: 'gantry.dev/v1',
        kind: 'Job',
        metadata: { name: 'web' },
        spec: {
          type: 'Service',
          template: {
            metadata: { labels: { app: 'web' } },
            spec: { terminationGracePeriodSeconds: 0, containers },
          },
        },
      },
      {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name: 'web' },
        spec: { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 'http' }] },
      },
      {
        apiVersion: 'networking.k8s.io/v1',
        kind: 'IngressClass',
        metadata: { name: 'nobody' },
        spec: { controller: 'example.com/nobody' },
      },
      ingress('theirs', 'traefik'),
      ingress('other', 'nobody'),
    ];
    const file = join(directory, 'objects.json');
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await cluster.succeed('apply', '-f', file);
    await eventually('an answer of the job', async () => (await ask('theirs.example')) === 'web-0-0');
    expect(await ask('other.example')).toBe('404 page not found');
    const addresses = await eventually('its address', async () => {
      const { status } = await cluster.json<Ingress>('get', 'ingress', 'theirs');
      return status.loadBalancer?.ingress;
    });
    expect(addresses).toEqual([{ ip: '192.0.2.80' }]);
    // Gantry's own ingress proxy must not have started for either Ingress.
    expect((await cluster.gantry(['get', 'job/ingress', '-n', 'kube-system'])).exitCode).not.toBe(0);
  });
});
