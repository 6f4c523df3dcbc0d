// @module-tag ci
/** The example controller that uses only @kubernetes/client-node, against the API server over TLS. */
import { join } from 'node:path';
import { AppsV1Api, CoreV1Api, KubeConfig } from '@kubernetes/client-node';
import { expect, onTestFinished, test } from 'vitest';
import { startController } from '../../docs/examples/client-node-controller.ts';
import { patience } from '../kit/eventually.ts';
import { KubectlServer } from '../kit/kubectl.ts';

test('the controller maintains a ConfigMap for existing, new and scaled Deployments', async () => {
  const server = await KubectlServer.start();
  onTestFinished(() => server.close());
  const config = new KubeConfig();
  config.loadFromFile(join(server.directory, 'kubeconfig'));
  const [apps, core] = [config.makeApiClient(AppsV1Api), config.makeApiClient(CoreV1Api)];
  const namespace = 'default';
  const create = (name: string, replicas: number) => {
    const labels = { app: name };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'busybox' }] } };
    const body = { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
    return apps.createNamespacedDeployment({ namespace, body });
  };
  const read = (name: string) => core.readNamespacedConfigMap({ namespace, name: `${name}-replicas` });

  const web = await create('web', 2);
  onTestFinished(await startController(config, namespace));
  await expect
    .poll(() => read('web'), patience)
    .toMatchObject({ metadata: { ownerReferences: [{ uid: web.metadata?.uid }] }, data: { replicas: '2' } });

  await create('cache', 1);
  const body = [{ op: 'replace', path: '/spec/replicas', value: 5 }];
  await apps.patchNamespacedDeployment({ namespace, name: 'web', body });
  await expect.poll(() => read('cache'), patience).toMatchObject({ data: { replicas: '1' } });
  await expect.poll(() => read('web'), patience).toMatchObject({ data: { replicas: '5' } });
});
