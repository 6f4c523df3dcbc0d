/**
 * A controller that uses only @kubernetes/client-node, and so runs on Gantry and on Kubernetes alike. For each Deployment in a
 * namespace, it maintains a ConfigMap with the number of replicas.
 */
import {
  ApiException,
  AppsV1Api,
  CoreV1Api,
  type KubeConfig,
  makeInformer,
  type V1ConfigMap,
  type V1Deployment,
} from '@kubernetes/client-node';

const retryMs = 1000;

/** Starts the controller and returns a function that stops it. */
export async function startController(config: KubeConfig, namespace: string): Promise<() => Promise<void>> {
  const apps = config.makeApiClient(AppsV1Api);
  const core = config.makeApiClient(CoreV1Api);
  const deployments = makeInformer(config, `/apis/apps/v1/namespaces/${namespace}/deployments`, () =>
    apps.listNamespacedDeployment({ namespace }),
  );

  async function reconcile(name: string): Promise<void> {
    const deployment = deployments.get(name, namespace);
    // The garbage collector deletes the ConfigMap of a deleted Deployment.
    if (!deployment) return;
    const body = desiredConfigMap(deployment);
    try {
      await core.replaceNamespacedConfigMap({ namespace, name: `${name}-replicas`, body });
    } catch (error) {
      if (!(error instanceof ApiException) || error.code !== 404) throw error;
      await core.createNamespacedConfigMap({ namespace, body });
    }
  }

  // Run one step at a time, so that a stale state cannot overwrite a newer one.
  let queue = Promise.resolve();
  let stopped = false;
  function enqueue(step: () => Promise<void>): void {
    queue = queue.then(() => (stopped ? undefined : step())).catch((error) => retry(step, error));
  }
  function retry(step: () => Promise<void>, error: unknown): void {
    if (stopped) return;
    console.error(`retrying in ${retryMs} ms: ${error}`);
    setTimeout(() => enqueue(step), retryMs);
  }

  const onChange = ({ metadata }: V1Deployment): void => enqueue(() => reconcile(metadata?.name ?? ''));
  deployments.on('add', onChange);
  deployments.on('update', onChange);
  // An informer stops after an error.
  deployments.on('error', (error) => retry(() => deployments.start(), error));
  await deployments.start();

  return async () => {
    stopped = true;
    await queue;
    await deployments.stop();
  };
}

function desiredConfigMap({ metadata: { name = '', uid = '' } = {}, spec }: V1Deployment): V1ConfigMap {
  return {
    metadata: {
      name: `${name}-replicas`,
      ownerReferences: [{ apiVersion: 'apps/v1', kind: 'Deployment', name, uid, controller: true }],
    },
    data: { replicas: String(spec?.replicas ?? 1) },
  };
}
