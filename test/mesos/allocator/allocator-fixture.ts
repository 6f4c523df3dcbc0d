import type { ResourceAmounts } from '../../../api/meta/quantity.ts';
import { seededRandom } from '../../../lib/random.ts';
import { Allocator, type AllocatorOptions } from '../../../mesos/allocator/allocator.ts';
import type { OfferedResources } from '../../../mesos/allocator/offered-resources.ts';

const mebibyte = 1024 ** 2;

/** Parses `2/1024` as 2 CPUs and 1024 MiB, the units of the Mesos documentation. */
export function amountsOf(text: string): ResourceAmounts {
  const [cpus = '', mebibytes = ''] = text.split('/');
  return { cpu: Math.round(Number(cpus) * 1000), memory: Math.round(Number(mebibytes) * mebibyte) };
}

/**
 * An allocator test fixture in the terms of Mesos's own tests: a test adds agents and frameworks, and checks
 * which framework is offered each agent.
 */
export class AllocatorFixture {
  #nowMs = 0;
  readonly allocator: Allocator;
  readonly total: ResourceAmounts = { cpu: 0, memory: 0 };
  /** The outstanding offers. */
  readonly offers = new Set<OfferedResources>();

  constructor(options: Partial<AllocatorOptions> = {}) {
    this.allocator = new Allocator({
      clock: { monotonicMs: () => this.#nowMs },
      random: seededRandom(1),
      ...options,
    });
  }

  /** Advances the clock without running an allocation. */
  wait(ms: number): void {
    this.#nowMs += ms;
  }

  /** Adds an agent from its name and CPUs/MiB, such as `agent1 2/1024`. */
  addAgent(text: string): void {
    const [name = '', size = ''] = text.split(' ');
    const total = amountsOf(size);
    this.allocator.setNode(name, { total, free: total, ports: [] });
    for (const [resource, amount] of Object.entries(total)) this.total[resource]! += amount;
  }

  /** Adds a framework from its ID and roles, such as `framework1 role1`. */
  addFramework(text: string): void {
    const [id = '', ...roles] = text.split(' ');
    this.allocator.setFramework(id, { roles });
  }

  /**
   * Runs an allocation and returns the new offers as a sorted, comma-separated list of entries such as
   * `framework1 agent1`.
   */
  offer(): string {
    const offers = this.allocator.allocate();
    for (const offer of offers) this.offers.add(offer);
    return offers
      .map(({ framework, node }) => `${framework} ${node}`)
      .sort()
      .join(', ');
  }

  /** Declines the offers that match a framework and an agent, such as `framework1 agent1`. */
  decline(text: string, refuseSeconds = 5): void {
    for (const offer of [...this.offers].filter(({ framework, node }) => `${framework} ${node}` === text)) {
      this.offers.delete(offer);
      this.allocator.giveBack(offer, { refuseSeconds });
    }
  }

  /** Returns the dominant share of the role's outstanding offers, with two decimals. */
  shareOf(role: string): string {
    const shares = Object.entries(this.total).map(([resource, total]) => {
      const own = [...this.offers].filter((offer) => offer.role === role);
      return own.reduce((sum, { amounts }) => sum + (amounts[resource] ?? 0), 0) / total;
    });
    return Math.max(...shares).toFixed(2);
  }
}
