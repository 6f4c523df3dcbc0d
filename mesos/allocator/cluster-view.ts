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
 * A cached search result: no framework wants `amounts` (or less) from a node. The result is valid until
 * `untilMs`. `news` is the sequence number of the latest demand change when the result was cached. A
 * framework whose demand changed after that must be checked again.
 */
export interface Unwanted {
  amounts: ResourceAmounts;
  untilMs: number;
  news: number;
}

export class NodeView {
  room: OfferedNode;
  unwanted: Unwanted | undefined;
  #amounts: ResourceAmounts = {};
  /** The node's outstanding offers, in creation order. */
  readonly offers = new Set<OfferedResources>();

  constructor(room: OfferedNode) {
    this.room = room;
  }

  change(room: OfferedNode): void {
    const isAnother = (resource: string): boolean => room.total[resource] !== this.room.total[resource];
    if (room.region !== this.room.region || isAnother(gpuMilli)) this.unwanted = undefined;
    this.room = room;
  }

  /** Returns the resources that are free and not in an outstanding offer. */
  left(): ResourceAmounts {
    const left = { ...this.room.free };
    for (const { amounts } of this.offers) addAmounts(left, amounts, -1);
    return left;
  }

  /**
   * Returns the object that the previous call returned if it equals `amounts`. Otherwise returns `amounts`
   * itself. Reusing one object for equal amounts lets decline filters compare them by reference.
   */
  asBefore(amounts: ResourceAmounts): ResourceAmounts {
    const isSame = covers(this.#amounts, amounts) && covers(amounts, this.#amounts);
    if (!isSame) this.#amounts = amounts;
    return this.#amounts;
  }

  /**
   * Returns the offers that no longer fit in the node's free resources. Older offers are fitted first, so the
   * newer offers are the ones returned.
   */
  withoutRoom(): OfferedResources[] {
    const left = { ...this.room.free };
    return [...this.offers].filter(({ amounts, ports }) => {
      const fits = covers(left, amounts) && containsAllPorts(this.room.ports, ports);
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
  /** The sequence number of the framework's latest demand change (see `DemandChanges`). */
  news = 0;

  /** Applies the roles and capabilities that the framework's scheduler currently specifies. */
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
