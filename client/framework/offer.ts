/**
 * Resource offers as plain data: the resources of a node that are currently available to a custom scheduler.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import { amountsOf, portsOf, unitOf } from '../mesos/amounts.ts';
import type { Attribute, Offer as MesosOffer, Range, Resource } from '../mesos/messages.ts';

/**
 * Quantities by resource name, as in manifests: `{cpu: 0.5, memory: '64Mi'}`. Plain numbers are cores for
 * CPU, and base units (bytes) otherwise.
 */
export type Quantities = Readonly<Record<string, number | string>>;

/** Ports from `begin` to `end`, both included. */
export type PortRange = Readonly<Range>;

export interface Offer {
  id: string;
  node: string;
  resources: Quantities;
  ports?: readonly PortRange[];
  /** The node's labels, which Mesos calls attributes. */
  labels?: Readonly<Record<string, string>>;
}

/** An offer as passed to a framework's offer handler, with the original Mesos offer in `mesos`. */
export interface FrameworkOffer extends Offer {
  /**
   * The offer's unreserved resources, such as `{cpu: 2.5, memory: 1073741824}`. CPU is in cores, and other
   * resources are in base units. Reserved resources appear only in the `mesos` field, which holds the
   * original Mesos offer.
   */
  resources: Readonly<Record<string, number>>;
  ports: readonly PortRange[];
  labels: Readonly<Record<string, string>>;
  mesos: MesosOffer;
}

export function offerOf(mesos: MesosOffer): FrameworkOffer {
  const { cpu, ...others } = amountsOf((mesos.resources ?? []).filter(isUnreserved));
  return {
    id: mesos.id.value,
    node: mesos.agent_id.value,
    resources: { ...(cpu === undefined ? {} : { cpu: cpu / 1000 }), ...others },
    ports: portsOf(mesos.resources ?? []),
    labels: { [hostnameLabel]: mesos.hostname, ...labelsOf(mesos.attributes ?? []) },
    mesos,
  };
}

/**
 * Returns whether an offered resource is free of Mesos reservations. A task can use a reserved resource only
 * if the task specifies that reservation.
 */
function isUnreserved({ role = '*', reservations = [] }: Resource): boolean {
  return role === '*' && reservations.length === 0;
}

function labelsOf(attributes: readonly Attribute[]): Record<string, string> {
  return Object.fromEntries(
    attributes.flatMap(({ name, text, scalar }) => {
      const value = text?.value ?? scalar?.value;
      return value === undefined ? [] : [[name, String(value)]];
    }),
  );
}

/**
 * Converts a task's requests and ports to Mesos resources, rounded down to the three decimal places that
 * Mesos supports.
 */
export function resourcesOf(requests: Quantities, ports: readonly number[]): Resource[] {
  const scalars = Object.entries(resourceAmounts(requests)).map(([name, amount]): Resource => {
    const [theirs, unit] = unitOf(name);
    return { name: theirs, type: 'SCALAR', scalar: { value: Math.floor((amount * 1000) / unit) / 1000 } };
  });
  if (ports.length === 0) return scalars;
  const range = ports.map((port) => ({ begin: port, end: port }));
  return [...scalars, { name: 'ports', type: 'RANGES', ranges: { range } }];
}
