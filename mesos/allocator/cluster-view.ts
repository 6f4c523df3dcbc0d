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
 * A cached finding that no framework wanted these amounts of a node's resources, or anything less. It saves
 * the allocator from checking every framework again in each cycle. It expires at `untilMs`.
 *
 * A framework can start to want resources sooner, for example when it sends REVIVE. The allocator numbers
 * such events 1, 2, 3 and so on. `demandSequence` is the last number issued before this finding, so the
 * finding does not apply to a framework with a higher-numbered event.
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
   * Tells the allocator when to reconsider this framework for nodes that it did not want. Events such as
   * subscribing or sending REVIVE are numbered in order across all frameworks. This is the number of this
   * framework's latest event. A node is reconsidered if it was found to be unwanted before that event.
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
