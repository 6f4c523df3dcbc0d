// @module-tag release
/** Ingresses, Gateways and load balancers on localhost, where another program has port 443, and under failures. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Ingress } from '../../api/kinds/resources.ts';
import { isPortFree } from '../../cluster/host/ports.ts';
import { startBrowser } from '../kit/browser.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { needs, program, root } from '../kit/prerequisites.ts';
import { manifest, scriptTemplate, TestNamespace } from './features/test-namespace.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('localhost');
const team = new TestNamespace(cluster, 'default');
const otherProgram = createServer();
const gatewayApi = 'gateway.networking.k8s.io/v1';

const curl = async (...args: string[]): Promise<string> =>
  (await execa('curl', ['-fsSL', '--noproxy', '*', '--max-time', '5', ...args])).stdout;
const serves = (...args: string[]) => eventuallyPasses(async () => expect(await curl(...args)).toBe('hello'));
const trusted = (): string[] => ['--cacert', join(cluster.directory, '..', 'ca.crt')];

describe('a local cluster on localhost', needs(root, program('haproxy'), program('curl')), () => {
  beforeAll(async () => {
    await once(otherProgram.listen(443, '127.0.0.1'), 'listening');
    await cluster.up('--nodes', '2');
  });
  afterAll(async () => {
    otherProgram.close();
    await cluster.remove();
  });

  it('has the ports of a load balancer, except for those of the system', async () => {
    const { spec } = scriptTemplate('echo hello > /tmp/index.html; exec httpd -f -p 8000 -h /tmp');
    const template = {
      spec: { ...spec, hostNetwork: false, nodeSelector: { 'kubernetes.io/hostname': 'n2' } },
    };
    const ports = [8080, 53].map((port) => ({ name: `p${port}`, port, targetPort: 8000 }));
    const file = team.file(
      manifest('gantry.dev/v1', 'Job', 'web', { spec: { type: 'Service', template } }),
      manifest('v1', 'Service', 'web', {
        spec: { type: 'LoadBalancer', selector: { 'gantry.dev/job': 'web' }, ports },
      }),
    );
    expect((await cluster.up('-f', file)).stdout).toMatch(
      /service\/web +http:\/\/localhost:8080\nservice\/web +http:\/\/localhost:20053/,
    );
    await serves('http://localhost:8080');
    expect(await team.output('describe', 'service/web')).toMatch(/Local URLs: +http:\/\/localhost:8080/);
    for (const port of [53, 80, 20_080]) expect(await isPortFree(port)).toBe(true);
  });

  it('serves an Ingress on substitute ports, and redirects from one to the other', async () => {
    expect(
      await team.output('expose', 'service/web', '--port=8080', '--host=web.localhost', '--tls=auto'),
    ).toContain('\nhttps://web.localhost:20443\n');
    for (const family of ['-4', '-6']) await serves(family, 'http://web.localhost:20080');
    writeFileSync(trusted()[1]!, await team.output('certificate', 'root'));
    await team.output('annotate', 'ingress/web', 'nginx.ingress.kubernetes.io/force-ssl-redirect=true');
    await eventuallyPasses(async () =>
      expect(await curl(...trusted(), '-w', '%{url_effective}', 'http://web.localhost:20080/?a')).toBe(
        'hello\nhttps://web.localhost:20443/?a',
      ),
    );
  });

  it("does the same for a Gateway, and shows an application's URL with its port", async () => {
    const secret = (await team.get<Ingress>('ingress/web')).spec?.tls?.[0]?.secretName;
    const listeners = [
      { name: 'http', port: 80, protocol: 'HTTP' },
      { name: 'https', port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: secret }] } },
    ];
    const route = (sectionName: string, rule: object): object =>
      manifest(gatewayApi, 'HTTPRoute', sectionName, {
        spec: { parentRefs: [{ name: 'edge', sectionName }], hostnames: ['web.localhost'], rules: [rule] },
      });
    const file = team.file(
      manifest(gatewayApi, 'Gateway', 'edge', { spec: { gatewayClassName: 'gantry', listeners } }),
      route('http', { filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }] }),
      route('https', { backendRefs: [{ name: 'web', port: 8080 }] }),
    );
    expect(await team.output('apply', '-f', file, '--wait', '--project-name=shop')).toMatch(
      /httproute\/https +https:\/\/web.localhost:21443/,
    );
    expect(await team.output('app', 'list')).toContain('http://web.localhost:21080');
    await eventuallyPasses(async () =>
      expect(await curl(...trusted(), '-w', '%{url_effective}', 'http://web.localhost:21080')).toBe(
        'hello\nhttps://web.localhost:21443/',
      ),
    );
  });

  it('links to that URL in the dashboard', needs(program('chromium')), async () => {
    const [served, browser] = [cluster.lines('dashboard'), await startBrowser()];
    onTestFinished(async () => void (await Promise.all([browser.close(), served.end()])));
    const page = await browser.newPage();
    const url = /http\S+/.exec(await served.next())![0];
    await page.goto(url);
    await page.goto(url.replace(/#.*/, '#/applications/default/shop'));
    await eventually(
      'the link has the port',
      async () => (await page.locator('a[href="http://web.localhost:21080"]').count()) > 0,
    );
  });

  it('keeps its URLs when the forwarding process is killed', async () => {
    otherProgram.close();
    const { pid } = cluster.parts.parts['host-ports']!;
    process.kill(pid, 'SIGKILL');
    await serves(...trusted(), 'https://web.localhost:20443');
    await eventuallyPasses(async () =>
      expect((await cluster.gantry(['status'])).stdout).toMatch(
        /default +ingress\/web +https:\/\/web.localhost:20443/,
      ),
    );
  });

  it('answers when the first node is cut off', async () => {
    await eventuallyPasses(async () =>
      expect(JSON.stringify((await team.get<Ingress>('ingress/web')).status)).toContain(
        cluster.record.nodes[1]!.address,
      ),
    );
    await execa('ip', ['-n', cluster.record.nodes[0]!.networkNamespace!, 'link', 'set', 'eth0', 'down']);
    expect(await curl(...trusted(), 'https://web.localhost:20443')).toBe('hello');
    await serves('http://localhost:8080');
  });

  it('closes the ports with their objects', async () => {
    await team.output('delete', 'ingress/web', 'service/web', 'gateway/edge', '--wait=false');
    for (const port of [8080, 20_080, 20_443, 21_080])
      await eventually(`port ${port} is free`, () => isPortFree(port));
  });
});
