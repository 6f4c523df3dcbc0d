/** The allocator's state for each node and framework, including their outstanding offers. */
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { containsAllPorts } from '../port-ranges.ts';
import {
  covers,
  type FrameworkOfferOptions,
  type OfferedNode,
  type OfferedResources,
} from './offered-resources.ts';

/**
 * Records that no framework wanted a node's free resources, so that the allocator can skip the node instead
 * of checking every framework again in each cycle.
 * - `amounts`: the resources that were free. The record does not apply if more become free.
 * - `untilMs`: when the record expires.
 * - `demandSequence`: the value, when the record was made, of a counter that goes up whenever any framework
 *   may want more resources (for example, on REVIVE). It shows which frameworks have asked for more since
 *   then. The node is not skipped for those.
 */
export interface Unwanted {
  amounts: ResourceAmounts;
  untilMs: number;
  demandSequence: number;
}

export class NodeView {
  capacity: OfferedNode;
  unwanted: Unwanted | undefined;
  #amounts: ResourceAmounts = {};
  /** The node's outstanding offers, in creation order. */
  readonly offers = new Set<OfferedResources>();

  constructor(room: OfferedNode) {
    this.capacity = room;
  }

  change(room: OfferedNode): void {
    const isAnother = (resource: string): boolean => room.total[resource] !== this.capacity.total[resource];
    if (room.region !== this.capacity.region || isAnother(gpuMilli)) this.unwanted = undefined;
    this.capacity = room;
  }

  /** Returns the resources that are free and not in an outstanding offer. */
  left(): ResourceAmounts {
    const left = { ...this.capacity.free };
    for (const { amounts } of this.offers) addAmounts(left, amounts, -1);
    return left;
  }

  /**
   * Returns one shared object for equal resource amounts. If `amounts` equals the result of the previous
   * call, returns that earlier object. Otherwise returns `amounts` itself. This lets the allocator compare by
   * reference when it checks whether a framework has already declined the same amounts.
   */
  intern(amounts: ResourceAmounts): ResourceAmounts {
    const isSame = covers(this.#amounts, amounts) && covers(amounts, this.#amounts);
    if (!isSame) this.#amounts = amounts;
    return this.#amounts;
  }

  /**
   * Returns the outstanding Mesos offers for which the node no longer has enough free resources. The free
   * resources are assigned to the oldest offers first.
   */
  offersThatDoNotFit(): OfferedResources[] {
    const left = { ...this.capacity.free };
    return [...this.offers].filter(({ amounts, ports }) => {
      const fits = covers(left, amounts) && containsAllPorts(this.capacity.ports, ports);
      if (fits) addAmounts(left, amounts, -1);
      return !fits;
    });
  }
}

export class FrameworkView {
  roles: ReadonlySet<string> = new Set();
  capabilities: ReadonlySet<string> = new Set();
  suppressed = new Set<string>();
  /** The resources that this framework's tasks use, by Mesos role. */
  readonly used = new Map<string, ResourceAmounts>();
  readonly made = new Map<string, number>();
  readonly offers = new Set<OfferedResources>();
  /**
   * A sequence number for this framework's latest request for offers, such as a SUBSCRIBE or REVIVE call. The
   * numbers come from one counter that all frameworks share.
   *
   * When no framework wants a node, the allocator saves the counter's value and skips the node. If this
   * number is higher than the saved value, this framework has asked for offers since, and is considered for
   * the node again.
   */
  demandSequence = 0;

  /** Replaces the framework's roles, suppressed roles and capabilities with the given ones. */
  change({ roles, suppressedRoles = [], capabilities = [] }: FrameworkOfferOptions): void {
    this.roles = new Set(roles);
    this.capabilities = new Set(capabilities);
    this.suppressed = new Set(suppressedRoles);
  }

  /**
   * Returns the resources that this Mesos framework uses under the given role. Resources in its outstanding
   * offers count as used.
   */
  usedIn(role: string): ResourceAmounts {
    const used = { ...this.used.get(role) };
    for (const offer of this.offers) if (offer.role === role) addAmounts(used, offer.amounts);
    return used;
  }
}
