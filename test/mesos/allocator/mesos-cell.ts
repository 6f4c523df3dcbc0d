import type { ResourceAmounts } from '../../../api/meta/quantity.ts';
import { seededRandom } from '../../../lib/random.ts';
import { Allocator, type AllocatorOptions } from '../../../mesos/allocator/allocator.ts';
import type { OfferedRoom } from '../../../mesos/allocator/offered-room.ts';

const mebibyte = 1024 ** 2;

/** `2/1024`: CPUs and MiB, as Mesos' documentation has them. */
export function amountsOf(text: string): ResourceAmounts {
  const [cpus = '', mebibytes = ''] = text.split('/');
  return { cpu: Math.round(Number(cpus) * 1000), memory: Math.round(Number(mebibytes) * mebibyte) };
}

/** A cell in the words of Mesos' tests: agents come, and somebody is offered them. */
export class MesosCell {
  #nowMs = 0;
  readonly allocator: Allocator;
  readonly total: ResourceAmounts = { cpu: 0, memory: 0 };
  /** Those that are out. */
  readonly offers = new Set<OfferedRoom>();

  constructor(options: Partial<AllocatorOptions> = {}) {
    this.allocator = new Allocator({
      clock: { monotonicMs: () => this.#nowMs },
      random: seededRandom(1),
      ...options,
    });
  }

  /** Nothing runs by itself here: time only passes. */
  wait(ms: number): void {
    this.#nowMs += ms;
  }

  /** `agent1 2/1024` */
  addAgent(text: string): void {
    const [name = '', size = ''] = text.split(' ');
    const total = amountsOf(size);
    this.allocator.setNode(name, { total, free: total, ports: [] });
    for (const [resource, amount] of Object.entries(total)) this.total[resource]! += amount;
  }

  /** `framework1 role1` */
  addFramework(text: string): void {
    const [id = '', ...roles] = text.split(' ');
    this.allocator.setFramework(id, { roles });
  }

  /** `framework1 agent1`, in the order of their names. */
  offer(): string {
    const offers = this.allocator.allocate();
    for (const offer of offers) this.offers.add(offer);
    return offers
      .map(({ framework, node }) => `${framework} ${node}`)
      .sort()
      .join(', ');
  }

  /** `framework1 agent1` */
  decline(text: string, refuseSeconds = 5): void {
    for (const offer of [...this.offers].filter(({ framework, node }) => `${framework} ${node}` === text)) {
      this.offers.delete(offer);
      this.allocator.giveBack(offer, { refuseSeconds });
    }
  }

  /** The dominant share of what the role is offered, with two digits. */
  shareOf(role: string): string {
    const shares = Object.entries(this.total).map(([resource, total]) => {
      const own = [...this.offers].filter((offer) => offer.role === role);
      return own.reduce((sum, { amounts }) => sum + (amounts[resource] ?? 0), 0) / total;
    });
    return Math.max(...shares).toFixed(2);
  }
}
