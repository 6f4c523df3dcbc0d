/** Compares the objects and the repository of an idle application with what its deployer last saw. */
import {
  objectsDigest,
  refsDigest,
  type Sighting,
  watchedObjects,
} from '../../../api/kinds/applications/idle-digests.ts';
import {
  Application,
  ConfigMap,
  CronJob,
  Deployment,
  HorizontalPodAutoscaler,
  HTTPRoute,
  Ingress,
  Job,
  NetworkPolicy,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  type Resource,
  Secret,
  Service,
  ServiceAccount,
  StatefulSet,
} from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Caches, ReconcileContext } from '../../../client/controller.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { kindOf } from '../../autoscaling/horizontal-autoscaler/target.ts';
import { type Outgoing, type OutgoingOptions, outgoing } from '../../toolkit/outgoing/outgoing.ts';
import { headsOf } from './advertisement.ts';
import { isSsh, listRefs } from './list-refs.ts';

/** The usual members, which other controllers cache anyway. Any other member takes a request. */
export const cachedKinds: readonly Resource<KubeObject>[] = [
  Application,
  ConfigMap,
  CronJob,
  Deployment,
  HorizontalPodAutoscaler,
  HTTPRoute,
  Ingress,
  Job,
  NetworkPolicy,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  Secret,
  Service,
  ServiceAccount,
  StatefulSet,
];

export interface CheckContext extends Pick<ReconcileContext, 'cache' | 'client' | 'signal'> {
  access: Omit<OutgoingOptions, 'namespace'>;
  /** Counts work against the namespace's budget, and throws if that is used up. */
  charge(cost: number): void;
}

/** Estimates, in milliseconds of CPU time. */
const costs = { cachedObject: 0.02, request: 3, ssh: 10, chunk: 0.05, byte: 1 / 32_768 };

/** Throws if it cannot tell. */
export async function haveObjectsChanged(application: Application, context: CheckContext): Promise<boolean> {
  const { cache, client, signal, charge } = context;
  const all = watchedObjects(application);
  charge(all.length * costs.cachedObject);
  const resources = new Map<string, Resource<KubeObject>>();
  const sightings: Sighting[] = [];
  for (const watched of all) {
    const resource = getOrCreate(resources, `${watched.apiVersion}/${watched.kind}`, () =>
      kindOf(watched, context),
    );
    const key = {
      ...(resource.namespaced ? { namespace: watched.namespace ?? '' } : {}),
      name: watched.name,
    };
    const isCached = cachedKinds.includes(resource);
    if (!isCached) charge(costs.request);
    signal.throwIfAborted();
    const object = isCached
      ? cache(resource).get(key)
      : await client.get(resource, key).catch(undefinedIfNotFound);
    sightings.push({ watched, object });
  }
  return objectsDigest(application, sightings) !== application.status.idle?.objects;
}

/** Throws if it cannot tell. Sends the credentials, so call it only if `haveObjectsChanged` has returned false. */
export async function haveRefsChanged(application: Application, context: CheckContext): Promise<boolean> {
  const { cache, signal, charge } = context;
  const { namespace = '' } = application.metadata;
  const { url, ref, secretName } = application.spec.source!;
  const data = secretName === undefined ? {} : cache(Secret).get({ namespace, name: secretName })?.data;
  charge(isSsh(url) ? costs.ssh : costs.request);
  const advertisement = await listRefs({
    url,
    signal,
    credential: (key) =>
      Buffer.from(data?.[key] ?? '', 'base64')
        .toString()
        .trim() || undefined,
    outgoing: asTasksResolve(outgoing({ ...context.access, namespace }, context), { cache, namespace }),
    onBytes: (count) => charge(costs.chunk + count * costs.byte),
  });
  const heads = headsOf(advertisement, ref);
  return !heads || refsDigest(application, heads) !== application.status.idle?.refs;
}

/**
 * A task finds a Service at `NAME.NAMESPACE`, and a task at `HOST.SERVICE`. The controllers' machine would ask the public
 * DNS for such a name, and send the credentials to a stranger.
 */
function asTasksResolve(guarded: Outgoing, { cache, namespace }: Caches & { namespace: string }): Outgoing {
  const targetOf: Outgoing['targetOf'] = (host, port) => {
    const labels = host.split('.');
    const [name = '', last = ''] = labels.slice(-2);
    const isService = cache(Service).get({ namespace: last, name }) !== undefined;
    if (isService && labels.length === 2) return guarded.targetOf(`${host}.svc`, port);
    if (isService || (labels.length === 2 && cache(Service).get({ namespace, name: last })))
      throw new Error(`only tasks can resolve ${host}`);
    return guarded.targetOf(host, port);
  };
  return { ...guarded, targetOf };
}
