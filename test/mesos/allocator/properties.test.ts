import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../lib/random.ts';
import type { OfferedResources } from '../../../mesos/allocator/offered-resources.ts';
import { AllocatorFixture, amountsOf } from './allocator-fixture.ts';

const seeds = Array.from({ length: 10 }, (_, seed) => seed);
const roles = ['*', 'research', 'research/crawl', 'web', 'web/shop', 'batch'];

/** Performs random master operations on the allocator and tracks the outstanding offers. */
class RandomMaster {
  readonly cluster: AllocatorFixture;
  readonly random: Random;
  readonly free = new Map<string, number>();
  readonly out = new Set<OfferedResources>();

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.cluster = new AllocatorFixture({ random: this.random, offerTimeoutMs: 5000 });
    this.cluster.allocator.setQueues([
      { name: 'research', weight: 2, guaranteed: { cpu: 8000 }, limit: { cpu: 20_000 } },
      { name: 'web', weight: 1, guaranteed: {}, limit: {} },
    ]);
  }

  below(limit: number): number {
    return Math.floor(this.random.next() * limit);
  }

  step(): void {
    const { allocator } = this.cluster;
    const [node, framework] = [`n${this.below(8)}`, `f${this.below(6)}`];
    const offer = [...this.out][this.below(this.out.size)];
    const role = roles[this.below(roles.length)]!;
    const acts = [
      () => this.#setNode(node, this.below(9)),
      () => this.#setNode(node, this.below(9)),
      () => allocator.setFramework(framework, { roles: [role, '*'] }),
      () => allocator.setUsed(framework, role, amountsOf(`${this.below(3)}/${this.below(512)}`)),
      () => offer && this.#answer(offer),
      () => offer && this.#answer(offer),
      () => allocator.suppress(framework, [role]),
      () => allocator.revive(framework),
      () => this.below(5) === 0 && allocator.removeFramework(framework),
      () => this.below(5) === 0 && this.#removeNode(node),
    ];
    acts[this.below(acts.length)]!();
    this.cluster.wait(this.below(1000));
    for (const gone of allocator.takeRescinded()) this.out.delete(gone);
    for (const made of allocator.allocate()) this.out.add(made);
  }

  #setNode(node: string, cpus: number): void {
    this.free.set(node, cpus * 1000);
    const free = amountsOf(`${cpus}/${cpus * 512}`);
    const ports = [{ begin: 31_000, end: 32_000 }];
    this.cluster.allocator.setNode(node, { total: amountsOf('8/4096'), free, ports });
  }

  #removeNode(node: string): void {
    this.free.delete(node);
    this.cluster.allocator.removeNode(node);
  }

  #answer(offer: OfferedResources): void {
    this.out.delete(offer);
    this.cluster.allocator.giveBack(offer, { refuseSeconds: this.below(3) });
  }
}

describe('the allocator under random conditions', () => {
  it.each(seeds)('never offers more than is free, or the same resources twice (seed %i)', (seed) => {
    const master = new RandomMaster(seed);
    const wrong: string[] = [];
    for (let step = 0; step < 300; step++) {
      master.step();
      const offered = new Map<string, number>();
      const withPorts = new Set<string>();
      for (const { node, amounts, ports } of master.out) {
        offered.set(node, (offered.get(node) ?? 0) + (amounts['cpu'] ?? 0));
        if (ports.length > 0 && withPorts.has(node)) wrong.push(`step ${step}: ports of ${node} twice`);
        if (ports.length > 0) withPorts.add(node);
      }
      for (const [node, cpu] of offered)
        if (cpu > (master.free.get(node) ?? 0)) wrong.push(`step ${step}: ${cpu} of ${node}`);
    }
    expect(wrong).toEqual([]);
  });

  it.each(seeds)('does not let idle frameworks starve a busy one (seed %i)', (seed) => {
    const random = seededRandom(seed);
    const cluster = new AllocatorFixture({ random, offerTimeoutMs: 3000 });
    for (let at = 0; at < 5; at++) cluster.addAgent(`n${at} 4/4096`);
    const idle = Array.from({ length: 10 }, (_, at) => `idle${at}`);
    for (const framework of idle)
      cluster.addFramework(`${framework} ${roles[Math.floor(random.next() * 6)]}`);
    cluster.addFramework('hungry batch');
    // This framework uses more than all others combined, so DRF ranks it last.
    cluster.allocator.setUsed('hungry', 'batch', amountsOf('10/10240'));
    let wasAsked = false;
    for (let second = 0; second < 60 && !wasAsked; second++) {
      cluster.allocator.takeRescinded();
      for (const offer of cluster.allocator.allocate()) {
        wasAsked ||= offer.framework === 'hungry';
        // Idle frameworks decline with no filter, decline with a 5-second filter, or never respond.
        const way = Number(offer.framework.slice('idle'.length)) % 3;
        if (way < 2) cluster.allocator.giveBack(offer, { refuseSeconds: way * 5 });
      }
      cluster.wait(1000);
    }
    expect(wasAsked).toBe(true);
  });
});
