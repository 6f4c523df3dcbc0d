/**
 * The preview network controller publishes the addresses to which each isolated preview cannot connect. Node agents
 * drop those connections (nodeagent/network/policies/closed-routes.ts). Its key is the name of the preview's namespace.
 *
 * A NetworkPolicy cannot do this: a branch could add one that allows more, and the first policy of a cluster stops the
 * tasks of any node that cannot filter. The EndpointSlices are in the system namespace, which a branch cannot write.
 */
import { previewOfLabel } from '../../../api/kinds/applications/application-names.ts';
import {
  closedToLabel,
  isolatedFromLabel,
  previewSourceAnnotation,
} from '../../../api/kinds/applications/preview-isolation.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Application, EndpointSlice, Namespace, Service, Task } from '../../../api/kinds/resources.ts';
import { managedByLabel } from '../../../api/kinds/services/service-labels.ts';
import { hostAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  generationChanged,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { byLabel } from '../../../client/object-cache.ts';
import { sameJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { decideEndpoints } from '../../networking/endpoints/decide.ts';
import { writeSlices } from '../../networking/endpoints/slice-writes.ts';
import { closedAddresses } from './closed-addresses.ts';

export const previewNetworkController = controller(Namespace)
  .when(({ object }) => object.metadata.labels?.[previewOfLabel] !== undefined)
  .index(Namespace, isolatedFromLabel, byLabel(isolatedFromLabel))
  .index(EndpointSlice, closedToLabel, previewOfSlice)
  .watches(EndpointSlice, previewOfSlice)
  .watches(Application, previewsOf, generationChanged)
  .watches(Service, previewsOf)
  .watches(
    Task,
    previewsOf,
    (change) => change.type !== 'updated' || !sameJson(factsOf(change.old), factsOf(change.object)),
  )
  .options({ name: 'preview-network', gatherMs: 50 })
  .reconcileKey(reconcileClosedAddresses);

function previewOfSlice({ metadata: { namespace, labels } }: EndpointSlice): string[] {
  const preview = labels?.[closedToLabel];
  return preview === undefined || namespace !== systemNamespace ? [] : [preview];
}

function previewsOf({ metadata: { namespace = '' } }: KubeObject, { cache }: Caches): string[] {
  return cache(Namespace)
    .by(isolatedFromLabel, namespace)
    .map(({ metadata }) => metadata.name);
}

function factsOf({ metadata, spec, status }: Task): unknown {
  return [
    metadata.labels,
    spec.nodeName,
    status.addresses,
    hostAddresses({ status }),
    isTerminal(status.phase),
  ];
}

async function reconcileClosedAddresses(
  name: string,
  { cache, client }: ReconcileContext,
): Promise<undefined> {
  const { labels: own, annotations } = cache(Namespace).get(name)?.metadata ?? {};
  const parent = own?.[isolatedFromLabel];
  const source = annotations?.[previewSourceAnnotation] ?? '';
  const wanted = parent
    ? await closedAddresses({
        tasks: cache(Task).list(parent),
        services: cache(Service).list(parent),
        gitUrl: source.startsWith(`${parent}/`)
          ? cache(Application).get(source)?.spec.source?.url
          : undefined,
      })
    : [];
  const labels = { [closedToLabel]: name, [managedByLabel]: 'preview-network-controller.gantry.dev' };
  const actions = decideEndpoints(
    { prefix: `closed-to-${sha256Hex(name, 16)}`, labels },
    wanted,
    cache(EndpointSlice).by(closedToLabel, name),
  );
  await writeSlices({ client, namespace: systemNamespace }, actions);
}
