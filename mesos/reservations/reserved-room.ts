/**
 * Reserved room beside room that is free for all, in one list of amounts: what is reserved is called by what it is and for
 * whom, so that it is offered, refused and used up as any other resource is. A persistent volume is one of its kind. Pure.
 *
 *   {cpu: 1000, '{"is":"cpu","reservations":[{"type":"DYNAMIC","role":"web"}]}': 500}
 */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import { amountsOf, scalarsOf } from '../../client/mesos/amounts.ts';
import type { Resource } from '../../client/mesos/messages.ts';

export type ReservationInfo = NonNullable<Resource['reservations']>[number];

/** What a name of reserved room says. */
export interface Reserved {
  /** A resource of the node, or a volume. */
  is: string;
  /** The last one counts; those before it are of roles above. */
  reservations: ReservationInfo[];
  /** Of a volume: as Mesos has it, with its size. */
  volume?: { disk: NonNullable<Resource['disk']>; mebibytes: number };
}

const isReserved = (name: string): boolean => name.startsWith('{');
const read = new Map<string, Reserved>();
/** Names are few, and each is read many times. */
const mostRead = 10_000;

/** Undefined for room that is free for all. */
export function reservedAs(name: string): Reserved | undefined {
  if (!isReserved(name)) return undefined;
  const known = read.get(name) ?? (JSON.parse(name) as Reserved);
  if (read.size >= mostRead) read.clear();
  read.set(name, known);
  return known;
}

/** Whose it is: the role of its last reservation. */
export function ownerOf({ reservations }: Reserved): string {
  return reservations.at(-1)?.role ?? '';
}

/** What is for a role is for those below it as well. */
export function isFor(owner: string, role: string): boolean {
  return role === owner || role.startsWith(`${owner}/`);
}

/** In both of Mesos' forms: the older one has a single role beside the resource. */
export function reservationsOf({ reservations = [], reservation, role = '*' }: Resource): ReservationInfo[] {
  if (reservations.length > 0) return reservations.map(plainReservation);
  if (role === '*') return [];
  return [plainReservation({ ...reservation, role, type: reservation ? 'DYNAMIC' : 'STATIC' })];
}

/** So that what is the same has one name. */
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

/** Undefined if all are valid. A negative amount would cancel out a resource that was not offered, such as another role's volume. */
export function invalidResource(resources: readonly Resource[]): string | undefined {
  for (const { name, scalar } of resources) {
    if (isReserved(String(name))) return `uses invalid resource name ${JSON.stringify(name)}`;
    if (scalar && !(scalar.value >= 0))
      return `uses invalid amount ${scalar.value} of ${name}; it must be 0 or more`;
  }
  return undefined;
}

/** What the resources come to, reserved or not. */
export function roomOfResources(resources: readonly Resource[]): ResourceAmounts {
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

/** Those of the amounts that are reserved, in Mesos' words; `isRefined`: in its newer form. */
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

/** What it takes of a node, whoever it is for. Volumes have their own place there. */
export function plainRoom(room: ResourceAmounts): ResourceAmounts {
  const plain: ResourceAmounts = {};
  for (const [name, amount] of Object.entries(room)) {
    const { is = name, volume } = reservedAs(name) ?? {};
    if (!volume && amount > 0) plain[is] = (plain[is] ?? 0) + amount;
  }
  return plain;
}

/** What of the room is reserved, and may go to that role. */
export function reservedFor(role: string, room: ResourceAmounts): ResourceAmounts {
  const isOpen = ([name, amount]: [string, number]): boolean => {
    const reserved = amount > 0 ? reservedAs(name) : undefined;
    return reserved !== undefined && isFor(ownerOf(reserved), role);
  };
  return Object.fromEntries(Object.entries(room).filter(isOpen));
}

/** Only what is reserved. */
export function reservedPart(room: ResourceAmounts): ResourceAmounts {
  return Object.fromEntries(Object.entries(room).filter(([name]) => isReserved(name)));
}

/** As Mesos writes it. */
export function wordsOf({ name, scalar, reservations = [], disk }: Resource): string {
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
