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
 * A cached result: no framework wants an offer of `amounts` (or less) from this node. It saves the allocator
 * from searching the frameworks again, and is valid until `untilMs`.
 *
 *  Every change that may increase a framework's demand gets a sequence number. The `demandSequence` field holds the latest sequence number at the time of the search. If a framework has changed since then, it must be checked again.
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
   * Deduplicates resource amounts. If `amounts` equals the result of the previous call, returns that earlier
   * object. Otherwise returns `amounts` itself. Equal amounts therefore share one object, and can be compared
   * by reference when they are checked against the offers that a framework has declined.
   */
  intern(amounts: ResourceAmounts): ResourceAmounts {
    const isSame = covers(this.#amounts, amounts) && covers(amounts, this.#amounts);
    if (!isSame) this.#amounts = amounts;
    return this.#amounts;
  }

  /**
   * Returns the outstanding offers that no longer fit in the node's free resources. The resources are
   * assigned to offers from oldest to newest, so newer offers are the first to stop fitting.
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
  /**
   * Two maps keyed by role: `used` holds the resources that the framework's tasks use, and `made` holds the
   * number of offers made to the framework so far.
   */
  readonly used = new Map<string, ResourceAmounts>();
  readonly made = new Map<string, number>();
  readonly offers = new Set<OfferedResources>();
  /**
   * `DemandChanges` numbers the cluster changes that may make a framework want more resources. This is the
   * number of the latest such change for this framework.
   */
  demandSequence = 0;

  /** Updates the framework's roles and capabilities to those that its scheduler currently specifies. */
  change({ roles, suppressedRoles = [], capabilities = [] }: FrameworkOfferOptions): void {
    this.roles = new Set(roles);
    this.capabilities = new Set(capabilities);
    this.suppressed = new Set(suppressedRoles);
  }

  /** Returns the framework's usage in a role, including outstanding offers. */
  usedIn(role: string): ResourceAmounts {
    const used = { ...this.used.get(role) };
    for (const offer of this.offers) if (offer.role === role) addAmounts(used, offer.amounts);
    return used;
  }
}
