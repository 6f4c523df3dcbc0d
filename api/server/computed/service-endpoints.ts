/**
 * Serves core/v1 Endpoints. If a user created the Endpoints object of a Service without a selector, that object is
 * served from the store. For every other Service, the object is computed from the Service's EndpointSlices. The API
 * server starts computing these objects at the first request for Endpoints. From then on, the watch cache
 * holds the computed objects as if they were stored.
 *
 * A client can also write a computed object (verbs/update-endpoints.ts). As in Kubernetes, its addresses and
 * labels last until the Service or a slice changes, and its other metadata stays.
 *
 * Invariant: a computed Endpoints object depends only on its Service, that Service's EndpointSlices and the stored
 * object. Updates to the Endpoints object appear in the same order as the updates to these.
 */
import { deleteFromGroup, getOrCreate } from '../../../lib/maps.ts';
import { anyKind } from '../../kinds/define-kind.ts';
import { names, podReference } from '../../kinds/names.ts';
import type { EndpointSlice } from '../../kinds/services/endpoint-slice.ts';
import { type EndpointSubset, type Endpoints, endpointsKind } from '../../kinds/services/endpoints.ts';
import { slicesOfFirstFamily } from '../../kinds/services/ip-families.ts';
import {
  computedLabels,
  headlessLabels,
  isUserManaged,
  serviceNameLabel,
} from '../../kinds/services/service-labels.ts';
import type { AnyObject, ObjectMeta } from '../../meta/object-meta.ts';
import type { Revision } from '../../store/store.ts';
import type { Backend, Call } from '../call.ts';
import { CachedObject } from '../objects/cached-object.ts';
import { encodeObject, withRevision } from '../objects/object-bytes.ts';
import { componentNames } from '../user.ts';
import { KindCache } from '../watch/kind-cache.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

/**
 * There are two sources of Endpoints objects. Those that users create are in the store. For all other
 * Services, the API server generates them in memory from EndpointSlices.
 *
 * This function starts generating them when a client first requests Endpoints. Requests from Gantry's
 * controllers do not count, because the controllers need only the stored objects.
 */
export function serveEndpoints(
  { cache, hubs }: Pick<Backend, 'cache' | 'hubs'>,
  { path, user }: Pick<Call, 'path' | 'user'>,
): void {
  if (path.resource !== names.Endpoints.plural || path.group !== names.Endpoints.group) return;
  if (user.name === componentNames.controllers || cache.isComputed(endpointsKind)) return;
  followEndpoints(cache);
  // The API server has just started to compute Endpoints objects from Services and EndpointSlices. Existing
  // watches on Endpoints see only the stored objects. Close them, so that their clients relist and receive
  // the computed objects too.
  hubs.end(anyKind(endpointsKind));
}

function followEndpoints(cache: WatchCache): void {
  const written = cache.kind(names.Endpoints);
  const [services, slices] = [cache.kind(names.Service), cache.kind(names.EndpointSlice)];
  const endpoints = new KindCache(cache.revision);
  const byService = new SlicesByService();

  /** `revision` is that of the last change to the Service, its slices or the stored object. */
  const served = (key: string, revision: Revision): CachedObject | undefined => {
    const [service, stored] = [services.get(key), written.get(key)];
    if (!service || (stored && stored.revision >= revision)) return stored;
    return endpointsOf({ service, slices: byService.of(key), stored }, revision) ?? stored;
  };
  const refresh = (key: string, revision: Revision): void => {
    const made = served(key, revision);
    const known = endpoints.get(key);
    if (!made) endpoints.remove(key, revision);
    else if (!known || !made.atRevision(known.revision).bytes.equals(known.bytes)) endpoints.put(made);
  };
  const fill = (): void => {
    byService.reset(slices.list());
    const computed = [...services.list()].flatMap((service) => {
      const own = byService.of(service.key);
      const revision = Math.max(...[service, ...own].map((object) => object.revision));
      return served(service.key, revision) ?? [];
    });
    const withoutService = [...written.list()].filter(({ key }) => !services.get(key));
    endpoints.reset([...withoutService, ...computed], cache.revision);
  };

  fill();
  services.subscribe({ onEvent: ({ object, revision }) => refresh(object.key, revision), onReset: fill });
  written.subscribe({ onEvent: ({ object, revision }) => refresh(object.key, revision), onReset: fill });
  slices.subscribe({
    onEvent({ type, object, previous, revision }) {
      for (const key of byService.change(previous, type === 'DELETED' ? undefined : object))
        refresh(key, revision);
    },
    onReset: fill,
  });
  cache.addComputed(endpointsKind, endpoints);
}

/** Indexes EndpointSlices by the key of their Service, and then by their own key. */
class SlicesByService {
  readonly #slices = new Map<string, Map<string, CachedObject>>();

  /** Returns the EndpointSlices of a Service, sorted by key. */
  of(service: string): CachedObject[] {
    const slices = [...(this.#slices.get(service)?.values() ?? [])];
    return slices.sort((left, right) => (left.key < right.key ? -1 : 1));
  }

  reset(slices: Iterable<CachedObject>): void {
    this.#slices.clear();
    for (const slice of slices) this.change(undefined, slice);
  }

  /** Updates the index for a changed EndpointSlice, and returns the keys of the affected Services. */
  change(before: CachedObject | undefined, after: CachedObject | undefined): Set<string> {
    const [left, joined] = [before?.fact(serviceOf), after?.fact(serviceOf)];
    if (before && left !== undefined) this.#leave(left, before.key);
    if (after && joined !== undefined) {
      getOrCreate(this.#slices, joined, () => new Map()).set(after.key, after);
    }
    return new Set([left, joined].filter((key) => key !== undefined));
  }

  #leave(service: string, slice: string): void {
    deleteFromGroup(this.#slices, service, slice);
  }
}

/** Returns the `namespace/name` of the Service that an EndpointSlice belongs to. */
function serviceOf({ metadata }: AnyObject): string | undefined {
  const name = metadata.labels?.[serviceNameLabel];
  return name === undefined ? undefined : `${metadata.namespace}/${name}`;
}

interface Sources {
  service: CachedObject;
  slices: readonly CachedObject[];
  stored: CachedObject | undefined;
}

/**
 * Computes the Endpoints of a Service from its EndpointSlices. Returns undefined for a Service without a selector,
 * if it has no slices or a user wrote its Endpoints.
 */
function endpointsOf({ service, slices, stored }: Sources, revision: Revision): CachedObject | undefined {
  const { metadata, spec } = service.parse();
  const written = stored?.parse().metadata;
  const hasSelector = Object.keys((spec?.['selector'] as object | undefined) ?? {}).length > 0;
  if (!hasSelector && (slices.length === 0 || (written && isUserManaged(written)))) return undefined;
  const all = slices.map((slice) => slice.parse<EndpointSlice>());
  const subsets = slicesOfFirstFamily(spec ?? {}, all)
    .filter(({ endpoints }) => endpoints.length > 0)
    .map(subsetOf);
  const labels = { ...metadata.labels, ...computedLabels, ...headlessLabels(spec ?? {}) };
  const endpoints: Endpoints = {
    apiVersion: 'v1',
    kind: 'Endpoints',
    metadata: { ...(written ?? identityFor(metadata)), labels },
    ...(subsets.length > 0 ? { subsets } : {}),
  };
  return new CachedObject(
    service.key,
    revision,
    withRevision(encodeObject(endpointsKind, endpoints), revision),
  );
}

/** The Endpoints need a UID of their own, because garbage collectors identify objects by it. */
function identityFor({ name, namespace, uid = '', creationTimestamp }: ObjectMeta): ObjectMeta {
  const own = uid.replace(/[\da-f]{12}$/, (digits) =>
    (BigInt(`0x${digits}`) ^ 1n).toString(16).padStart(12, '0'),
  );
  return { name, namespace, uid: own, generation: 1, creationTimestamp };
}

function subsetOf({ endpoints, ports }: EndpointSlice): EndpointSubset {
  const addressesOf = (isWanted: boolean) =>
    endpoints
      .filter(({ conditions }) => (conditions.ready ?? true) === isWanted)
      .flatMap(({ addresses: [ip], hostname, nodeName, targetRef }) =>
        ip === undefined
          ? []
          : [
              {
                ip,
                ...(hostname === undefined ? {} : { hostname }),
                ...(nodeName === undefined ? {} : { nodeName }),
                ...(targetRef ? { targetRef: podReference(targetRef) } : {}),
              },
            ],
      );
  const [addresses, notReadyAddresses] = [addressesOf(true), addressesOf(false)];
  return {
    ...(addresses.length > 0 ? { addresses } : {}),
    ...(notReadyAddresses.length > 0 ? { notReadyAddresses } : {}),
    ports: ports.flatMap(({ port, name, ...rest }) =>
      port === undefined ? [] : [{ port, ...(name === '' ? {} : { name }), ...rest }],
    ),
  };
}
