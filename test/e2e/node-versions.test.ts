// @module-tag release
/**
 * The built control plane under each version of Node.js on which it must start (design 0148). Their HTTP, TLS and
 * stream code differs, so the tests use seeded traffic, upgrades of a large chart by the real Helm, and etcd.
 */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { offlineUnlessIsolated } from '../kit/isolated-network.ts';
import { howToInstall, needs, program } from '../kit/prerequisites.ts';
import { exerciseTransport } from '../kit/transport-scenario.ts';
import { checkoutCommand } from './built-command.ts';
import { LocalCluster } from './local-cluster.ts';

const installed = resolve(import.meta.dirname, '../../node_modules/.cache/test-tools/nodejs');
const others = existsSync(installed)
  ? readdirSync(installed).map((one) => join(installed, one, 'bin/node'))
  : [];
const otherVersions = { isMet: others.length > 0, reason: `no other Node.js is installed; ${howToInstall}` };

const template = `{{- range until 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: c{{ . }}}
data: {revision: "{{ $.Release.Revision }}", text: {{ repeat 30000 "x" }}}
{{- end }}
`;

function writeChart(directory: string): string {
  const chart = join(directory, 'chart');
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: large\nversion: 1.0.0\n');
  writeFileSync(join(chart, 'templates/objects.yaml'), template);
  return chart;
}

const upgrades = 50;

async function startUnder(node: string, ...flags: string[]): Promise<LocalCluster> {
  const cluster = new LocalCluster('node-versions');
  onTestFinished(() => cluster.remove());
  const [, ...up] = checkoutCommand('up', '--name', cluster.name, '--nodes', '0', ...offlineUnlessIsolated);
  await execa(node, [...up, ...flags], { env: cluster.environment });
  return cluster;
}

async function upgradeUnder(node: string): Promise<void> {
  const cluster = await startUnder(node);
  const env = cluster.environment;
  const chart = writeChart(env['HOME']!);
  for (let revision = 0; revision <= upgrades; revision++)
    await execa('helm', ['upgrade', '--install', 'large', chart], { env });
  expect(await cluster.json('get', 'configmap', 'c3')).toMatchObject({
    data: { revision: String(upgrades + 1), text: 'x'.repeat(30_000) },
  });

  const { ca, clientCertificate: cert, clientKey: key } = await loadConfigFile(env['KUBECONFIG']!);
  await exerciseTransport({ port: cluster.record.apiPort, ca: ca!, cert: cert!, key: key! }, 25);

  const { stdout: metrics } = await cluster.kubectl('get', '--raw', '/metrics');
  const drops = metrics.match(/^apiserver_dropped_connections_total.*$/gm);
  expect(drops?.filter((line) => !line.endsWith(' 0'))).toEqual([]);
}

const options = { ...needs(program('helm'), otherVersions), timeout: 600_000 };

it.for([process.execPath, ...others])(
  'no connection is dropped during many upgrades under %s',
  options,
  upgradeUnder,
);

it.for(others)(
  'the API server reaches etcd at an IP address over TLS under %s',
  needs(program('etcd'), otherVersions),
  async (node) => {
    const cluster = await startUnder(node, '--etcd');
    expect(await cluster.json('get', 'namespace', 'default')).toMatchObject({ status: { phase: 'Active' } });
  },
);
