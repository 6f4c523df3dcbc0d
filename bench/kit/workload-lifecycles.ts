/** Takes Deployments and Jobs through their lives with the Kubernetes API, and waits for each result. */
import { BatchJob, Deployment, EndpointSlice, Pod, ReplicaSet, Service } from '../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { parallel } from './control-plane.ts';
import { podKubelet } from './pod-kubelet.ts';

export const replicas = 2;
const inFlight = 32;
const stalledMs = 300_000;
const container = { name: 'main', image: 'app:1', resources: { requests: { cpu: '10m', memory: '16Mi' } } };

export interface Round {
  client: Client;
  /** An empty namespace. */
  namespace: string;
  count: number;
}

/** Starts the simulated kubelet, and the informers that show the results. */
export async function startObserver(client: Client): Promise<ControllerRuntime> {
  const runtime = new ControllerRuntime({ client, component: 'bench' }).add(podKubelet());
  for (const kind of [Deployment, ReplicaSet, EndpointSlice, BatchJob]) runtime.informer<KubeObject>(kind);
  await runtime.start();
  return runtime;
}

/** Creates Deployments with a Service each, changes their image, and deletes them. */
export async function runDeployments(observer: ControllerRuntime, round: Round): Promise<void> {
  const { client, namespace, count } = round;
  const forEach = (work: (key: { namespace: string; name: string }) => Promise<unknown>): Promise<number> =>
    parallel(count, inFlight, (index) => work({ namespace, name: `web-${index}` }));
  await forEach(async (metadata) => {
    const labels = { app: metadata.name };
    const template = { metadata: { labels }, spec: { containers: [container] } };
    await client.create(Deployment, {
      metadata,
      spec: { replicas, selector: { matchLabels: labels }, template },
    });
    await client.create(Service, { metadata, spec: { selector: labels, ports: [{ port: 80 }] } });
  });
  await rolledOut(observer, round, container.image);
  const image = 'app:2';
  const body = { spec: { template: { spec: { containers: [{ name: container.name, image }] } } } };
  await forEach((key) => client.patch(Deployment, key, { type: 'strategic', body }));
  await rolledOut(observer, round, image);
  await forEach(async (key) => {
    await client.delete(Deployment, key);
    await client.delete(Service, key);
  });
  for (const kind of [ReplicaSet, Pod, EndpointSlice])
    await reach(kind.plural, 0, () => observer.informer<KubeObject>(kind).cache.list(namespace));
}

async function rolledOut(
  observer: ControllerRuntime,
  { namespace, count }: Round,
  image: string,
): Promise<void> {
  const isRolledOut = ({ metadata, spec, status }: Deployment): boolean =>
    spec.template.spec.containers[0]?.image === image &&
    status.observedGeneration === metadata.generation &&
    [status.replicas, status.updatedReplicas, status.availableReplicas].every((pods) => pods === replicas);
  await reach('complete Deployments', count, () =>
    observer.informer(Deployment).cache.list(namespace).filter(isRolledOut),
  );
  const pods = observer.informer(Pod).cache;
  await reach('Pods', count * replicas, () => pods.list(namespace));
  await reach('ready endpoints', count * replicas, () =>
    observer
      .informer(EndpointSlice)
      .cache.list(namespace)
      .flatMap(({ metadata, endpoints }) => (metadata.labels?.[serviceNameLabel] ? (endpoints ?? []) : []))
      .filter(
        ({ conditions, targetRef }) => conditions?.ready && pods.get(`${namespace}/${targetRef?.name}`),
      ),
  );
}

/** Creates Jobs of one Pod each, and waits until they are complete. */
export async function runJobs(
  observer: ControllerRuntime,
  { client, namespace, count }: Round,
): Promise<void> {
  await parallel(count, inFlight, (index) =>
    client.create(BatchJob, {
      metadata: { namespace, name: `short-${index}` },
      spec: { template: { spec: { restartPolicy: 'Never', containers: [container] } } },
    }),
  );
  await reach('complete Jobs', count, () =>
    observer
      .informer(BatchJob)
      .cache.list(namespace)
      .filter(({ status }) => isConditionTrue(status.conditions, 'Complete')),
  );
}

/** Waits until `list` returns `wanted` items. Throws if their number stops changing. */
async function reach(what: string, wanted: number, list: () => readonly unknown[]): Promise<void> {
  let last = { count: -1, atMs: 0 };
  for (let count = list().length; count !== wanted; count = list().length) {
    if (count !== last.count) last = { count, atMs: performance.now() };
    if (performance.now() - last.atMs > stalledMs)
      throw new Error(`expected ${wanted} ${what}, but the number stays at ${count}`);
    await sleep(systemClock, 200);
  }
}
