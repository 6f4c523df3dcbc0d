// @module-tag ci
/** The SDK with the KubeConfig and the object types of @kubernetes/client-node, against the API server over TLS. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  AppsV1Api,
  CoreV1Api,
  KubeConfig,
  type V1CustomResourceDefinition,
  type V1Deployment,
  type V1NetworkPolicy,
  V1Pod,
} from '@kubernetes/client-node';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { fromClientNodeConfig } from '../../client/access/client-node-config.ts';
import { wireObject } from '../../client/client-node-objects.ts';
import {
  type Client,
  CustomResourceDefinition,
  connect,
  Deployment,
  type HttpClient,
  Namespace,
  NetworkPolicy,
  Pod,
} from '../../client/index.ts';
import { KubectlServer } from '../kit/kubectl.ts';

const namespace = 'default';
const containers = [{ name: 'main', image: 'busybox' }];

let server: KubectlServer;
let connection: HttpClient;
let client: Client;

function loadConfig(): KubeConfig {
  const config = new KubeConfig();
  config.loadFromFile(join(server.directory, 'kubeconfig'));
  return config;
}

beforeAll(async () => {
  server = await KubectlServer.start();
  connection = connect(loadConfig());
  client = connection;
});
afterAll(async () => {
  connection.close();
  await server.close();
});

describe('connect', () => {
  test('uses the current context of a KubeConfig', async () => {
    expect((await client.get(Namespace, { name: namespace })).metadata.name).toBe(namespace);
  });

  test('impersonates the user that the KubeConfig names', async () => {
    const config = loadConfig();
    config.users = config.users.map((user) => ({ ...user, impersonateUser: 'visitor' }));
    const visitor = connect(config);
    onTestFinished(() => visitor.close());
    await expect(visitor.list(Pod, { namespace })).rejects.toMatchObject({ reason: 'Forbidden' });
  });

  test('rejects a KubeConfig that was never loaded', () => {
    expect(() => connect(new KubeConfig())).toThrow(/call loadFromFile\(\) or setCurrentContext\(\) first/);
  });

  test('uses the token and CA files of an in-cluster KubeConfig, so that both can be rotated', () => {
    const account = join(server.directory, 'var/run/secrets/kubernetes.io/serviceaccount');
    mkdirSync(account, { recursive: true });
    for (const file of ['token', 'ca.crt', 'namespace']) writeFileSync(join(account, file), `my-${file}`);
    const config = new KubeConfig();
    config.loadFromCluster(server.directory);
    expect(fromClientNodeConfig(config)).toMatchObject({
      tokenFile: join(account, 'token'),
      caFile: join(account, 'ca.crt'),
      ca: 'my-ca.crt',
      namespace: 'my-namespace',
    });
  });
});

describe('the client', () => {
  test('creates a V1Pod, and writes back one that client-node has read', async () => {
    const draft = Object.assign(new V1Pod(), { metadata: { name: 'typed' }, spec: { containers } });
    const created: Pod = await client.create(Pod, draft);
    const pod = await loadConfig().makeApiClient(CoreV1Api).readNamespacedPod({ namespace, name: 'typed' });
    expect(pod.metadata?.creationTimestamp).toBeInstanceOf(Date);
    pod.metadata = { ...pod.metadata, labels: { app: 'typed' } };
    expect((await client.update(Pod, pod)).metadata).toMatchObject({
      labels: { app: 'typed' },
      creationTimestamp: created.metadata.creationTimestamp,
    });
  });

  test('writes a V1Deployment and the Dates in its status', async () => {
    const labels = { app: 'web' };
    const draft: V1Deployment = {
      metadata: { name: 'web' },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } },
    };
    await client.create(Deployment, draft);
    const apps = loadConfig().makeApiClient(AppsV1Api);
    const [listed = {}] = (await apps.listNamespacedDeployment({ namespace })).items;
    const lastTransitionTime = new Date('2030-01-01T12:00:00Z');
    listed.status = { conditions: [{ type: 'Available', status: 'True', lastTransitionTime }] };
    await client.updateStatus(Deployment, listed);
    const { status } = await apps.readNamespacedDeployment({ namespace, name: 'web' });
    expect(status?.conditions).toMatchObject([{ type: 'Available', lastTransitionTime }]);
  });

  test('keeps the sources of a V1NetworkPolicy, which client-node calls _from', async () => {
    const sources = [{ podSelector: { matchLabels: { app: 'web' } } }];
    const policy: V1NetworkPolicy = {
      metadata: { name: 'from-web' },
      spec: { podSelector: {}, ingress: [{ _from: sources }] },
    };
    expect(await client.create(NetworkPolicy, policy)).toMatchObject({
      spec: { ingress: [{ from: sources }] },
    });
  });

  test('renames the keywords of a schema, but not its property names or default values', () => {
    const definition = (openAPIV3Schema: object): V1CustomResourceDefinition => ({
      spec: {
        group: 'example.com',
        names: { kind: 'Mail', plural: 'mails' },
        scope: 'Namespaced',
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
      },
    });
    const given = { _default: { _int: 1 }, x_kubernetes_preserve_unknown_fields: true };
    const sent = { default: { _int: 1 }, 'x-kubernetes-preserve-unknown-fields': true };
    expect(wireObject(CustomResourceDefinition, definition({ properties: { _from: given } }))).toMatchObject(
      definition({ properties: { _from: sent } }),
    );
  });

  test('still checks the types of all other objects', async () => {
    const wrong = { metadata: { name: 'wrong' }, spec: { replicas: 'two' } };
    // @ts-expect-error replicas must be a number.
    await expect(client.create(Deployment, wrong)).rejects.toThrow(/replicas/);
  });
});
