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
import { hostAliasesAnnotation } from '../../../api/kinds/services/service-labels.ts';
import { controllerOf, type ObjectMeta, type OwnerReference } from '../../../api/meta/object-meta.ts';
import { sameJson } from '../../../lib/json.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { EndpointGroup } from './desired-endpoints.ts';

export const maxEndpointsPerSlice = 100;

/** The metadata that the controller maintains on a slice. */
export type SliceMetadata = Pick<ObjectMeta, 'labels' | 'annotations' | 'ownerReferences'>;

type Change =
  ({ do: 'create'; name: string } & EndpointGroup) | ({ do: 'update'; slice: EndpointSlice } & EndpointGroup);
type Deletion = { do: 'delete'; slice: EndpointSlice };

export type Action = (Change & { metadata: SliceMetadata }) | Deletion;

/**
 * Identifies what a set of EndpointSlices is maintained for. This is usually a Service or a job. It can also
 * be a label selector in a NetworkPolicy rule: Gantry publishes the addresses of the matching pods as
 * EndpointSlices, so that node agents can enforce the policy.
 */
export interface SliceOwner {
  /** The reference to the object that owns the EndpointSlices. Unset if no API object owns them. */
  reference?: OwnerReference;
  /** The name prefix of the EndpointSlices that belong to one owner, such as a Service. */
  prefix: string;
  /** The labels of the EndpointSlices. */
  labels: Readonly<Record<string, string>>;
  /** Returns whether a slice is maintained for this owner. By default, those with all of `labels` are. */
  manages?: (slice: EndpointSlice) => boolean;
  /** Additional DNS host names, by pod name. Each slice lists those of its endpoints in an annotation. */
  hostAliases?: ReadonlyMap<string, string>;
}

/**
 * Returns the actions that bring the EndpointSlices of `owner` to the desired state. `slices` must include
 * those that it manages, and those with its name prefix. Slices that belonged to an earlier object with the same
 * name as `owner` are deleted. Deletions come last, so that no endpoint is temporarily missing. A group without
 * endpoints gets one empty slice.
 */
export function decideEndpoints(
  owner: SliceOwner,
  groups: readonly EndpointGroup[],
  slices: readonly EndpointSlice[],
): Action[] {
  const managed = slices.filter(owner.manages ?? (({ metadata }) => hasLabels(owner, metadata.labels)));
  const isOwn = (slice: EndpointSlice): boolean => controllerOf(slice)?.uid === owner.reference?.uid;
  const planned = groups.flatMap((group) => {
    const fitting = managed.filter(
      (slice) =>
        isOwn(slice) && slice.addressType === group.addressType && sameJson(slice.ports, group.ports),
    );
    return decideGroup(group, fitting, sliceNames(owner, group, slices));
  });
  const used = new Set(planned.map((change) => change.do === 'update' && change.slice));
  const unused = new Set(
    managed.filter((slice) => !used.has(slice) && slice.metadata.deletionTimestamp === undefined),
  );
  const changes = planned.map((change): Change => {
    if (change.do === 'update') return change;
    const slice = [...unused].find((each) => isOwn(each) && canBecome(each, change));
    if (!slice) return change;
    unused.delete(slice);
    const { addressType, ports, endpoints } = change;
    return { do: 'update', slice, addressType, ports, endpoints };
  });
  return [
    ...changes.map((change) => ({ ...change, metadata: metadataOf(owner, change) })).filter(isNeeded),
    ...[...unused].map((slice): Deletion => ({ do: 'delete', slice })),
  ];
}

/** Returns whether an action changes the endpoints that may receive traffic. */
export function affectsTraffic(action: Action): boolean {
  const targetsOf = ({ endpoints, ports }: Pick<EndpointSlice, 'endpoints' | 'ports'>): unknown[] =>
    endpoints
      .filter(({ conditions }) => conditions?.ready !== false || conditions.serving)
      .map((each) => [each, ports]);
  return !sameJson(
    action.do === 'create' ? [] : targetsOf(action.slice),
    action.do === 'delete' ? [] : targetsOf(action),
  );
}

/**
 * Returns whether an action leaves the slice's ready endpoints as they are, and one of them can take all traffic.
 * Terminating endpoints then get none, unless the Service has a Local traffic policy.
 */
export function keepsReadyEndpoints(action: Action): boolean {
  if (action.do !== 'update' || !sameJson(action.slice.ports, action.ports)) return false;
  const isReady = ({ conditions }: Endpoint): boolean => conditions?.ready !== false;
  const ready = action.endpoints.filter(isReady);
  return ready.some(({ hints }) => !hints) && sameJson(ready, action.slice.endpoints.filter(isReady));
}

/** Returns whether an action keeps the slice and its labels, by which clients find it. */
export function changesOnlyEndpoints(action: Action): boolean {
  return action.do === 'update' && sameJson(action.slice.metadata.labels, action.metadata.labels);
}

function hasLabels({ labels: wanted }: SliceOwner, labels: Readonly<Record<string, string>> = {}): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value);
}

/** A Service's first endpoint goes into its empty slice, and its last slice is emptied, with one write each. */
function canBecome(slice: EndpointSlice, { addressType, endpoints }: EndpointGroup): boolean {
  return slice.addressType === addressType && (slice.endpoints.length === 0 || endpoints.length === 0);
}

function metadataOf({ reference, labels, hostAliases }: SliceOwner, change: Change): SliceMetadata {
  const { [hostAliasesAnnotation]: _before, ...annotations }: Record<string, string> =
    (change.do === 'update' && change.slice.metadata.annotations) || {};
  const aliases = change.endpoints.flatMap(({ targetRef: { name = '' } = {} }) =>
    hostAliases?.has(name) ? `${name}=${hostAliases.get(name)}` : [],
  );
  if (aliases.length > 0) annotations[hostAliasesAnnotation] = aliases.join(',');
  return {
    labels: { ...labels },
    ...(Object.keys(annotations).length > 0 ? { annotations } : {}),
    ...(reference && change.do === 'create' ? { ownerReferences: [reference] } : {}),
  };
}

function isNeeded(action: Exclude<Action, Deletion>): boolean {
  if (action.do === 'create') return true;
  const { slice, metadata, ports, endpoints } = action;
  return !sameJson(
    [slice.endpoints, slice.ports, slice.metadata.labels, slice.metadata.annotations ?? {}],
    [endpoints, ports, metadata.labels, metadata.annotations ?? {}],
  );
}

interface Draft {
  slice: EndpointSlice | undefined;
  name: string;
  endpoints: Endpoint[];
}

/** Returns the slices that the group needs, including those that do not change. */
function decideGroup(
  group: EndpointGroup,
  slices: readonly EndpointSlice[],
  names: Iterator<string>,
): Change[] {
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
  const needed =
    group.endpoints.length > 0
      ? drafts.filter(({ endpoints }) => endpoints.length > 0)
      : [drafts[0] ?? newDraft(names)];
  return needed.map(({ slice, name, endpoints }) =>
    slice ? { do: 'update', slice, ...group, endpoints } : { do: 'create', name, ...group, endpoints },
  );
}

function newDraft(names: Iterator<string>): Draft {
  return { slice: undefined, name: String(names.next().value), endpoints: [] };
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
      const draft = newDraft(names);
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

function isChanged({ slice, endpoints }: Draft): boolean {
  return slice !== undefined && !sameJson(slice.endpoints, endpoints);
}

function identityOf({ targetRef, addresses }: Endpoint): string {
  return `${targetRef?.uid ?? ''} ${addresses[0] ?? ''}`;
}
