// @module-tag ci
/**
 * Runs unmodified add-ons as Deployments, each with its own service account: Traefik, CoreDNS, and kube-scheduler as a
 * second scheduler. Their containers have no image and run the installed programs, which saves the time of a build.
 * OpenTofu shares their cluster.
 */
import { Resolver } from 'node:dns/promises';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import { manifest, scriptTemplate } from '../features/test-namespace.ts';
import { newestKubectl } from '../local-cluster.ts';
import { tool, tools } from './installed.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

const programs = ['bin/traefik', 'bin/kube-scheduler', 'coredns', 'opentofu'].map((name) => tool(name, 'ci'));

/** Traefik waits until it can watch all of these. */
const traefikKinds = `IngressRoute IngressRouteTCP IngressRouteUDP Middleware MiddlewareTCP ServersTransport
ServersTransportTCP TLSOption TLSStore TraefikService`.split(/\s/);

function traefikDefinition(kind: string): object {
  const open = (properties: object) => ({
    type: 'object',
    'x-kubernetes-preserve-unknown-fields': true,
    properties,
  });
  // Traefik's own definitions have this bound, which is above 2^53.
  const priority = { type: 'integer', maximum: 9223372036854775000 };
  const openAPIV3Schema = open({ spec: open({ routes: { type: 'array', items: open({ priority }) } }) });
  const plural = `${kind.toLowerCase()}s`;
  return manifest('apiextensions.k8s.io/v1', 'CustomResourceDefinition', `${plural}.traefik.io`, {
    spec: {
      group: 'traefik.io',
      scope: 'Namespaced',
      names: { kind, plural },
      versions: [{ name: 'v1alpha1', served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  });
}

describe('add-ons', needs(...programs), () => {
  const cluster = new IsolatedCluster('add-ons', () => ['--nodes', '2', '--mount', tools]);
  const applyText = (input: string) => cluster.run([newestKubectl(), 'apply', '-f', '-'], { input });
  const apply = (...items: object[]) => applyText(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const ofPods = (path: string, app: string) => cluster.field(`.items[*]${path}`, 'pods', '-l', `app=${app}`);

  beforeAll(async () => {
    await apply(...traefikKinds.map(traefikDefinition));
    await cluster.kubectl('wait', '--for=condition=Established', 'crd', '--all');
    const files = ['../../../docs/examples/traefik', 'applications', 'coredns', 'traefik', 'kube-scheduler'];
    const texts = files.map((name) => readFileSync(join(import.meta.dirname, `${name}.yaml`), 'utf8'));
    await applyText(texts.join('---\n').replaceAll('$TOOLS', tools));
  });

  it('Traefik serves an IngressRoute and an Ingress of its class, reports its address, and ignores other classes', async () => {
    const address = await cluster.field('.status.loadBalancer.ingress[0].ip', 'ingress/shop');
    expect(
      await cluster.field('.status.loadBalancer.ingress[0].ip', '-n', 'kube-system', 'svc/traefik'),
    ).toBe(address);
    const ask = (host: string, path = '/') => cluster.curl(`http://${address}${path}`, '-H', `Host: ${host}`);
    const pod = await ofPods('.metadata.name', 'web');
    await eventuallyPasses(async () => expect(await ask('shop.example')).toBe('shop-0-0'));
    await eventuallyPasses(async () => expect(await ask('web.example', '/app/index.html')).toBe(pod));
    expect(await ask('other.example')).toBe('404 page not found');
    // Gantry's own ingress proxy must not have started for either Ingress.
    await expect(cluster.gantry('get', 'job/ingress', '-n', 'kube-system')).rejects.toThrow('not found');
  });

  it('CoreDNS answers every kind of query, including reverse lookups of the Pods of workloads', async () => {
    const server = await cluster.field('.spec.clusterIP', '-n', 'kube-system', 'svc/coredns');
    const service = await cluster.field('.spec.clusterIP', 'svc/web');
    const web = await ofPods('.status.podIP', 'web');
    const db = await ofPods('.status.podIP', 'db');
    const zone = 'default.svc.cluster.local';
    const dashed = web.replaceAll('.', '-');
    const reverse = (address: string) => `PTR ${address.split('.').reverse().join('.')}.in-addr.arpa`;
    const expected = {
      [`A web.${zone}`]: [service],
      [`A db.${zone}`]: [db],
      [`A db-0.db.${zone}`]: [db],
      [`A ${dashed}.default.pod.cluster.local`]: [web],
      [`A missing.${zone}`]: 'ENOTFOUND',
      [`CNAME alias.${zone}`]: [`web.${zone}`],
      [`SRV _http._tcp.web.${zone}`]: [expect.objectContaining({ name: `web.${zone}`, port: 80 })],
      [`SRV _sql._tcp.db.${zone}`]: [expect.objectContaining({ name: `db-0.db.${zone}`, port: 5432 })],
      [reverse(service)]: [`web.${zone}`],
      [reverse(db)]: [`db-0.db.${zone}`],
      [reverse(web)]: [`${dashed}.web.${zone}`],
    };
    const resolver = new Resolver({ timeout: 2000, tries: 1 });
    resolver.setServers([server]);
    for (const [query, answer] of Object.entries(expected)) {
      const [type = '', name = ''] = query.split(' ');
      const ask = () => resolver.resolve(name, type).catch(({ code }) => code);
      await eventuallyPasses(async () => expect(await ask(), query).toEqual(answer));
    }
  });

  it('kube-scheduler binds, provisions and preempts, and its events have every key that clients read', async () => {
    const labels = { app: 'alone' };
    const alone = { labelSelector: { matchLabels: labels }, topologyKey: 'kubernetes.io/hostname' };
    const pod = (name: string, fields: object = {}) => ({
      ...manifest('v1', 'Pod', name, { metadata: { name, labels } }),
      spec: {
        ...scriptTemplate('exec sleep inf').spec,
        schedulerName: 'second',
        affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [alone] } },
        ...fields,
      },
    });
    const ready = (...pods: string[]) =>
      cluster.kubectl('wait', '--for=condition=Ready', '--timeout=180s', ...pods);
    const nodeOf = (name: string) => cluster.field('.spec.nodeName', 'pod', name);
    const storage = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Mi' } } };
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    await apply(
      manifest('scheduling.k8s.io/v1', 'PriorityClass', 'urgent', { value: 250_000 }),
      manifest('v1', 'PersistentVolumeClaim', 'data', { spec: storage }),
      pod('first', { volumes, priorityClassName: 'urgent' }),
      pod('second'),
    );
    await ready('pod/first', 'pod/second');
    const node = await nodeOf('second');
    expect(await nodeOf('first')).not.toBe(node);

    await apply(pod('third'));
    const unscheduled = '.status.conditions[?(@.type=="PodScheduled")].message';
    expect(await cluster.field(unscheduled, 'pod/third')).toContain(
      "2 node(s) didn't match pod anti-affinity rules",
    );
    await apply(pod('urgent', { priorityClassName: 'urgent' }));
    await ready('pod/urgent');
    expect(await nodeOf('urgent')).toBe(node);

    const events = await eventually('the events of the scheduler', async () => {
      const path = '/api/v1/namespaces/default/events?fieldSelector=involvedObject.kind=Pod';
      const { items } = JSON.parse(await cluster.kubectl('get', '--raw', path)) as {
        items: Record<string, unknown>[];
      };
      const own = items.filter((event) => event['reportingComponent'] === 'second');
      const reasons = own.map((event) => event['reason']);
      return (
        ['Scheduled', 'FailedScheduling', 'Preempted'].every((reason) => reasons.includes(reason)) && own
      );
    });
    const keys = { firstTimestamp: null, lastTimestamp: null, source: {}, eventTime: expect.any(String) };
    for (const event of events) expect(event).toMatchObject({ ...keys, involvedObject: { kind: 'Pod' } });
    const log = await cluster.kubectl('logs', '-n', 'kube-system', 'deployment/kube-scheduler');
    expect(log).not.toMatch(/Failed to watch|forbidden|Server rejected event/);
  });

  // This test is last, because its Ingress starts Gantry's own proxy.
  it('OpenTofu finds no drift in objects on which Gantry keeps state, and its updates keep that state', async () => {
    const cwd = join(cluster.home, 'opentofu');
    cpSync(join(import.meta.dirname, 'opentofu.tf'), join(cwd, 'main.tf'));
    const env = { CHECKPOINT_DISABLE: '1', KUBE_CONFIG_PATH: join(cwd, 'kubeconfig') };
    writeFileSync(env.KUBE_CONFIG_PATH, await cluster.kubectl('config', 'view', '--flatten'));
    const tofu = (...args: string[]) =>
      cluster.run([join(tools, 'opentofu/bin/tofu'), ...args, '-no-color', '-input=false'], { cwd, env });
    const state = (object: string, key: string) =>
      cluster.field(`.metadata.annotations.gantry\\.dev/${key}`, '-n', 'tofu', object);

    await tofu('init', `-plugin-dir=${join(tools, 'opentofu/plugins')}`);
    await tofu('apply', '-auto-approve');
    await state('pvc/data', 'size-limit');
    await state('service/site', 'answering-node');
    await state('ingress/site', 'ready-backends');
    const claims = await state('ingress/site', 'host-claims');
    expect(await tofu('plan')).toContain('No changes.');

    // The provider adds the first annotation by replacing the whole map.
    const annotated = '-var=annotations={team="shop"}';
    expect(await tofu('apply', '-auto-approve', annotated)).toContain('0 added, 3 changed, 0 destroyed');
    expect(await state('ingress/site', 'host-claims')).toBe(claims);
    expect(await tofu('plan', annotated)).toContain('No changes.');
  });
});
