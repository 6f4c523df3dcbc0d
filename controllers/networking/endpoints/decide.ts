/**
 * Computes the changes to the EndpointSlices of a Service or job. Every node watches the slices, so the
 * algorithm minimizes writes. An existing endpoint stays in its slice. A new endpoint preferably goes into a
 * slice that must be updated anyway. The second choice is any slice with free capacity, and the last choice
 * is a new slice. Pure functions.
 *
 * Invariant: a slice's name is derived from its owner, its ports and a sequence number. Repeating a create
 * request therefore cannot produce a duplicate slice.
 */
import type { EndpointSlice } from '../../../api/kinds/resources.ts';
import type { Endpoint } from '../../../api/kinds/services/endpoint-slice.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import { sameJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { EndpointGroup } from './desired-endpoints.ts';

export const maxEndpointsPerSlice = 100;

export type Action =
  | ({ do: 'create'; name: string } & EndpointGroup)
  | { do: 'update'; slice: EndpointSlice; endpoints: Endpoint[] }
  | { do: 'delete'; slice: EndpointSlice };

/**
 * Identifies what a set of EndpointSlices is maintained for. This is usually a Service or a job. It can also
 * be a label selector in a NetworkPolicy rule: Gantry publishes the addresses of the matching pods as
 * EndpointSlices, so that node agents can enforce the policy.
 */
export interface SliceOwner {
  /** The UID of the object that owns the EndpointSlices. Unset if no API object owns them. */
  uid?: string;
  /** The name prefix of the EndpointSlices that belong to one owner, such as a Service. */
  prefix: string;
  /**
   * The labels that identify this owner's EndpointSlices. No EndpointSlice of another owner has all of these
   * labels.
   */
  labels: Readonly<Record<string, string>>;
}

/**
 * Returns the actions that bring the EndpointSlices of `owner` to the desired state. `slices` must include
 * those with the owner's labels or name prefix. Slices that belonged to an earlier object with the same name as `owner`
 * are deleted. Deletions come last, so that no endpoint is temporarily missing.
 */
export function decideEndpoints(
  owner: SliceOwner,
  groups: readonly EndpointGroup[],
  slices: readonly EndpointSlice[],
): Action[] {
  const labelled = slices.filter(({ metadata }) => hasLabels(owner, metadata.labels));
  const own = labelled.filter((slice) => controllerOf(slice)?.uid === owner.uid);
  const used = new Set<EndpointSlice>();
  const actions = groups.flatMap((group) => {
    const fitting = own.filter(
      ({ addressType, ports }) => addressType === group.addressType && sameJson(ports, group.ports),
    );
    for (const slice of fitting) used.add(slice);
    return decideGroup(group, fitting, sliceNames(owner, group, slices));
  });
  const unused = labelled.filter(
    (slice) => !used.has(slice) && slice.metadata.deletionTimestamp === undefined,
  );
  const deletions = unused.map((slice): Action => ({ do: 'delete', slice }));
  const isDeletion = (action: Action): boolean => action.do === 'delete';
  return [...actions.filter((action) => !isDeletion(action)), ...actions.filter(isDeletion), ...deletions];
}

function hasLabels({ labels: wanted }: SliceOwner, labels: Readonly<Record<string, string>> = {}): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value);
}

interface Draft {
  slice: EndpointSlice | undefined;
  name: string;
  endpoints: Endpoint[];
}

function decideGroup(
  group: EndpointGroup,
  slices: readonly EndpointSlice[],
  names: Iterator<string>,
): Action[] {
  const missing = new Map(group.endpoints.map((endpoint) => [identityOf(endpoint), endpoint]));
  const drafts = slices.map((slice): Draft => {
    const kept = slice.endpoints.flatMap((endpoint) => {
      const wanted = missing.get(identityOf(endpoint));
      // An interrupted update can leave the same endpoint in two EndpointSlices. Keep the endpoint only in
      // the first of those slices.
      missing.delete(identityOf(endpoint));
      return wanted ? [wanted] : [];
    });
    return { slice, name: slice.metadata.name, endpoints: kept };
  });
  fill(drafts, [...missing.values()], names);
  return drafts.flatMap((draft) => actionOf(draft, group));
}

/**
 * Distributes new endpoints among the slices. Slices that must be updated anyway are filled first. Next come
 * the other slices that have free capacity, fullest first. Any remaining endpoints go into new slices.
 */
function fill(drafts: Draft[], endpoints: readonly Endpoint[], names: Iterator<string>): void {
  const open = drafts.filter((draft) => draft.endpoints.length < maxEndpointsPerSlice);
  open.sort(
    (left, right) =>
      Number(isChanged(right)) - Number(isChanged(left)) || right.endpoints.length - left.endpoints.length,
  );
  for (const endpoint of endpoints) {
    while (open[0] && open[0].endpoints.length >= maxEndpointsPerSlice) open.shift();
    if (!open[0]) {
      const draft: Draft = { slice: undefined, name: String(names.next().value), endpoints: [] };
      drafts.push(draft);
      open.push(draft);
    }
    open[0]?.endpoints.push(endpoint);
  }
}

/** Yields unused slice names: `web-4f2a9c01-0`, `web-4f2a9c01-1`, and so on. */
function* sliceNames(
  { prefix }: SliceOwner,
  { addressType, ports }: EndpointGroup,
  slices: readonly EndpointSlice[],
): Generator<string> {
  // For IPv4, leave the address type out of the hash. IPv4 EndpointSlices then get the same names as in
  // Gantry releases without IPv6 support.
  const hashInput = addressType === 'IPv4' ? ports : [addressType, ports];
  const hash = sha256Hex(JSON.stringify(hashInput), 8);
  const taken = new Set(slices.map((slice) => slice.metadata.name));
  for (let number = 0; ; number++) {
    const name = `${prefix}-${hash}-${number}`;
    if (!taken.has(name)) yield name;
  }
}

function actionOf({ slice, name, endpoints }: Draft, { addressType, ports }: EndpointGroup): Action[] {
  if (!slice) return [{ do: 'create', name, addressType, ports, endpoints }];
  if (endpoints.length === 0) return [{ do: 'delete', slice }];
  return sameJson(slice.endpoints, endpoints) ? [] : [{ do: 'update', slice, endpoints }];
}

function isChanged({ slice, endpoints }: Draft): boolean {
  return slice !== undefined && !sameJson(slice.endpoints, endpoints);
}

function identityOf({ targetRef, addresses }: Endpoint): string {
  return `${targetRef?.uid ?? ''} ${addresses[0] ?? ''}`;
}
