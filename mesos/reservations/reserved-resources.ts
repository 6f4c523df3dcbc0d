/**
 * Represents reserved and unreserved resources in one map from key to amount. For a reserved resource, the
 * key is a JSON string that encodes the resource name and its reservations. A reserved resource can therefore
 * be offered, declined and consumed like any other. Each persistent volume is a separate resource with amount
 * 1. For example:
 *
 *   {cpu: 1000, '{"is":"cpu","reservations":[{"type":"DYNAMIC","role":"web"}]}': 500}
 */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import { amountsOf, scalarsOf } from '../../client/mesos/amounts.ts';
import type { Resource } from '../../client/mesos/messages.ts';

export type ReservationInfo = NonNullable<Resource['reservations']>[number];

/**
 * A reserved Mesos resource. Maps of resource amounts use this object, encoded as JSON, as the resource's
 * key.
 */
export interface Reserved {
  /** The name of the reserved resource, such as `cpu`, or `volume` for a persistent volume. */
  is: string;
  /**
   * The stack of Mesos reservations on the resource. The last entry is the one in effect. Earlier entries are
   * for its ancestor roles, such as `eng` before `eng/web`.
   */
  reservations: ReservationInfo[];
  /** For a persistent volume: its Mesos DiskInfo and its size. */
  volume?: { disk: NonNullable<Resource['disk']>; mebibytes: number };
}

const isReserved = (name: string): boolean => name.startsWith('{');
const read = new Map<string, Reserved>();
/**
 * The maximum size of the cache of parsed resource keys. The key of a reserved Mesos resource is JSON text
 * (see the example at the top of this file). There are few distinct keys and each is parsed often, so caching
 * pays off.
 */
const mostRead = 10_000;

/**
 * Parses a key from a map of resource amounts. An unreserved resource has a plain key, such as `cpu`, for
 * which this returns undefined. A resource that is reserved for a Mesos role has a JSON key, such as:
 *
 *   {"is":"cpu","reservations":[{"type":"DYNAMIC","role":"web"}]}
 */
export function reservedAs(name: string): Reserved | undefined {
  if (!isReserved(name)) return undefined;
  const known = read.get(name) ?? (JSON.parse(name) as Reserved);
  if (read.size >= mostRead) read.clear();
  read.set(name, known);
  return known;
}

/**
 * Returns the role that owns a reserved resource. A Mesos resource can have a stack of reservations, and the
 * owner is the role of the last one.
 */
export function ownerOf({ reservations }: Reserved): string {
  return reservations.at(-1)?.role ?? '';
}

/**
 * Returns whether `role` may use resources reserved for `owner`. Subroles may use their ancestors'
 * reservations.
 */
export function isRoleOrSubrole(owner: string, role: string): boolean {
  return role === owner || role.startsWith(`${owner}/`);
}

/**
 * Returns the Mesos reservations on a resource, or an empty list if it is unreserved. There can be several,
 * because a resource reserved for the role `eng` can be reserved further for `eng/web`. The last one is in
 * effect. Also accepts Mesos' legacy format, which has a single `role` field.
 */
export function reservationsOf({ reservations = [], reservation, role = '*' }: Resource): ReservationInfo[] {
  if (reservations.length > 0) return reservations.map(plainReservation);
  if (role === '*') return [];
  return [plainReservation({ ...reservation, role, type: reservation ? 'DYNAMIC' : 'STATIC' })];
}

/**
 * Normalizes a Mesos ReservationInfo by applying defaults and dropping empty fields. Equivalent reservations
 * then serialize identically, so the result can be used in a key.
 */
function plainReservation({
  type = 'DYNAMIC',
  role = '',
  principal,
  labels,
}: ReservationInfo): ReservationInfo {
  const words = labels?.labels?.map(({ key, value }) => ({ key, ...(value === undefined ? {} : { value }) }));
  return {
    type,
    role,
    ...(principal ? { principal } : {}),
    ...(words && words.length > 0 ? { labels: { labels: words } } : {}),
  };
}

/**
 * Returns an error message for the first invalid resource, or undefined if all are valid. Negative amounts
 * are invalid. Otherwise a framework could request a resource that it was not offered, such as another role's
 * volume, and hide the request by adding a negative amount of the same resource.
 */
export function invalidResource(resources: readonly Resource[]): string | undefined {
  for (const { name, scalar } of resources) {
    if (isReserved(String(name))) return `uses invalid resource name ${JSON.stringify(name)}`;
    if (scalar && !(scalar.value >= 0))
      return `uses invalid amount ${scalar.value} of ${name}; it must be 0 or more`;
  }
  return undefined;
}

/** Converts Mesos resources, reserved or not, to a map of amounts. */
export function encodeResources(resources: readonly Resource[]): ResourceAmounts {
  if (resources.every((one) => !one.disk?.persistence && reservationsOf(one).length === 0))
    return amountsOf(resources);
  const room: ResourceAmounts = {};
  const add = (name: string, amount: number): void => void (room[name] = (room[name] ?? 0) + amount);
  for (const resource of resources) {
    const reservations = reservationsOf(resource);
    if (resource.disk?.persistence) add(volumeName(resource, reservations), 1);
    else
      for (const [is, amount] of Object.entries(amountsOf([resource])))
        add(reservations.length === 0 ? is : JSON.stringify({ is, reservations }), amount);
  }
  return room;
}

function volumeName({ disk = {}, scalar }: Resource, reservations: ReservationInfo[]): string {
  const { persistence: { id = '', principal } = {}, volume } = disk;
  const persistence = { id, ...(principal ? { principal } : {}) };
  const { container_path = '', mode = 'RW' } = volume ?? {};
  const kept = { persistence, volume: { container_path, mode } };
  return JSON.stringify({
    is: 'volume',
    reservations,
    volume: { disk: kept, mebibytes: scalar?.value ?? 0 },
  } satisfies Reserved);
}

/**
 * Converts the reserved resources in `room` (a map of resource amounts) to Mesos resources, and skips the
 * unreserved ones. If `isRefined` is true, the result uses the newer RESERVATION_REFINEMENT format.
 */
export function reservedResources(room: ResourceAmounts, { isRefined }: { isRefined: boolean }): Resource[] {
  return Object.entries(room).flatMap(([name, amount]): Resource[] => {
    const reserved = amount > 0 ? reservedAs(name) : undefined;
    if (!reserved) return [];
    const { is, reservations, volume } = reserved;
    const whose = isRefined ? { reservations } : olderForm(reservations);
    if (!volume) return scalarsOf({ [is]: amount }).map((resource) => ({ ...resource, ...whose }));
    const { disk, mebibytes: value } = volume;
    return [{ name: 'disk', type: 'SCALAR', scalar: { value }, ...whose, disk }];
  });
}

function olderForm(reservations: readonly ReservationInfo[]): Pick<Resource, 'role' | 'reservation'> {
  const { role = '', type, principal, labels } = reservations.at(-1) ?? {};
  if (type === 'STATIC') return { role };
  return { role, reservation: { ...(principal ? { principal } : {}), ...(labels ? { labels } : {}) } };
}

/**
 * Returns how much node capacity the resources use. Reserved resources are counted like unreserved resources
 * of the same type. Volumes are excluded, because they have their own storage.
 */
export function withoutReservations(room: ResourceAmounts): ResourceAmounts {
  const plain: ResourceAmounts = {};
  for (const [name, amount] of Object.entries(room)) {
    const { is = name, volume } = reservedAs(name) ?? {};
    if (!volume && amount > 0) plain[is] = (plain[is] ?? 0) + amount;
  }
  return plain;
}

/** Returns the reserved resources that the role may use. */
export function reservedFor(role: string, room: ResourceAmounts): ResourceAmounts {
  const isOpen = ([name, amount]: [string, number]): boolean => {
    const reserved = amount > 0 ? reservedAs(name) : undefined;
    return reserved !== undefined && isRoleOrSubrole(ownerOf(reserved), role);
  };
  return Object.fromEntries(Object.entries(room).filter(isOpen));
}

/** Filters a set of resource amounts, keeping only the resources that are reserved for a Mesos role. */
export function reservedPart(room: ResourceAmounts): ResourceAmounts {
  return Object.fromEntries(Object.entries(room).filter(([name]) => isReserved(name)));
}

/** Formats a resource as Mesos prints it. */
export function formatMesosResource({ name, scalar, reservations = [], disk }: Resource): string {
  const whose = reservations.map(({ type, role, principal }) =>
    [type, role, ...(principal ? [principal] : [])].join(),
  );
  const { persistence, volume } = disk ?? {};
  return [
    name,
    ...(whose.length > 0 ? [`(reservations: [(${whose.join('),(')})])`] : []),
    ...(persistence ? [`[${persistence.id}:${volume?.container_path ?? ''}]`] : []),
    `:${scalar?.value ?? 0}`,
  ].join('');
}
