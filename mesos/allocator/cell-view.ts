/** What the allocator knows of nodes and frameworks, with the offers that are out. */
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { haveAll } from '../port-ranges.ts';
import { covers, type FrameworkTerms, type OfferedNode, type OfferedRoom } from './offered-room.ts';

/** Nobody wants so much of a node, or less, before that time; but for those there is later news about. */
export interface Unwanted {
  amounts: ResourceAmounts;
  untilMs: number;
  news: number;
}

export class NodeView {
  room: OfferedNode;
  unwanted: Unwanted | undefined;
  #amounts: ResourceAmounts = {};
  /** In the order they were made. */
  readonly offers = new Set<OfferedRoom>();

  constructor(room: OfferedNode) {
    this.room = room;
  }

  change(room: OfferedNode): void {
    const isAnother = (resource: string): boolean => room.total[resource] !== this.room.total[resource];
    if (room.region !== this.room.region || isAnother(gpuMilli)) this.unwanted = undefined;
    this.room = room;
  }

  /** What is free and not offered. */
  left(): ResourceAmounts {
    const left = { ...this.room.free };
    for (const { amounts } of this.offers) addAmounts(left, amounts, -1);
    return left;
  }

  /** The object of before while it is as much: so what was refused is known at a glance. */
  asBefore(amounts: ResourceAmounts): ResourceAmounts {
    const isSame = covers(this.#amounts, amounts) && covers(amounts, this.#amounts);
    if (!isSame) this.#amounts = amounts;
    return this.#amounts;
  }

  /** Those that there is no room for any more, beside the ones before them. */
  withoutRoom(): OfferedRoom[] {
    const left = { ...this.room.free };
    return [...this.offers].filter(({ amounts, ports }) => {
      const fits = covers(left, amounts) && haveAll(this.room.ports, ports);
      if (fits) addAmounts(left, amounts, -1);
      return !fits;
    });
  }
}

export class FrameworkView {
  roles: ReadonlySet<string> = new Set();
  capabilities: ReadonlySet<string> = new Set();
  suppressed = new Set<string>();
  /** By role: what its tasks have, and how many offers were made. */
  readonly used = new Map<string, ResourceAmounts>();
  readonly made = new Map<string, number>();
  readonly offers = new Set<OfferedRoom>();
  /** The last about it. */
  news = 0;

  /** What its scheduler says of it now. */
  change({ roles, suppressedRoles = [], capabilities = [] }: FrameworkTerms): void {
    this.roles = new Set(roles);
    this.capabilities = new Set(capabilities);
    this.suppressed = new Set(suppressedRoles);
  }

  /** With what it is offered. */
  usedIn(role: string): ResourceAmounts {
    const used = { ...this.used.get(role) };
    for (const offer of this.offers) if (offer.role === role) addAmounts(used, offer.amounts);
    return used;
  }
}
