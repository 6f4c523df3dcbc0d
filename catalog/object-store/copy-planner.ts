/**
 * Decides when the copies of SeaweedFS's volumes are added, moved and deleted (design 0140). It does no I/O.
 *
 * Invariant: a volume is sealed, which means read-only, from before the set of its servers changes until every server
 * runs and has forgotten the former set. Otherwise SeaweedFS acknowledges uploads that one of the copies lacks.
 */
import type { Copy, Layout } from './layout.ts';

/** Each sealed volume, with the servers on which it was writable. A copy that was read-only already must stay so. */
export type Seals = [id: number, servers: string[]][];

export interface Plan {
  /** A restarted planner needs these, so record them before you seal anything. */
  seals: Seals;
  toSeal: Copy[];
  toUnseal: Copy[];
  /** A command of `weed shell`, which may run only after `toSeal` is sealed. */
  command: string | undefined;
}

interface Change {
  id: number;
  command: string;
}

/** Lets all heartbeats arrive after a change. */
const settleMs = 15_000;
/** A restart or a reboot ends sooner, and then needs no new copies. */
const absenceMs = 600_000;
/** A data server remembers for ten minutes where the other copies of a volume are. */
const forgetMs = 630_000;
const compareEveryMs = 86_400_000;
const compare = 'volume.check.disk -apply -nonRepairThreshold 1';

/** Tells for how long a value has stayed the same. */
class Stability {
  #value: string | undefined;
  sinceMs = 0;

  observe(value: string, nowMs: number): this {
    if (value !== this.#value) [this.#value, this.sinceMs] = [value, nowMs];
    return this;
  }
}

export class CopyPlanner {
  readonly #wanted: { servers: number; copies: number };
  readonly #sealed: Map<number, string[]>;
  readonly #servers = new Stability();
  #volumes = new Map<number, Stability>();
  #comparedMs = Number.NEGATIVE_INFINITY;

  constructor(wanted: { servers: number; copies: number }, seals: Seals) {
    this.#wanted = wanted;
    this.#sealed = new Map(seals);
  }

  /** Call this again only when the last plan's command has ended. */
  plan(layout: Layout, nowMs: number): Plan {
    this.#observe(layout, nowMs);
    const stableMs = nowMs - this.#servers.sinceMs;
    const isComplete = layout.servers.length >= this.#wanted.servers && stableMs >= settleMs;
    const changes = [
      isComplete || stableMs >= absenceMs ? this.#additions(layout) : [],
      isComplete ? this.#deletions(layout) : [],
      isComplete ? this.#moves(layout) : [],
    ];
    // The volume that has waited longest goes first, so that a command that keeps failing blocks no other.
    const change = changes
      .find((alike) => alike.length > 0)
      ?.filter(({ id }) => nowMs - this.#sinceMs(id) >= settleMs)
      .sort((left, right) => this.#sinceMs(left.id) - this.#sinceMs(right.id))[0];
    const toUnseal = isComplete ? this.#release(layout, change, nowMs) : [];
    const isNew = change !== undefined && !this.#sealed.has(change.id);
    // Under an earlier template, the copies may have diverged. The shell repairs only those that are still writable.
    if (isNew && copiesOf(layout, change.id).length > 1) {
      const toSeal = this.#seal(layout);
      this.#sealed.set(change.id, []);
      return {
        seals: [...this.#sealed],
        toSeal,
        toUnseal,
        command: `${compare} -slow -volumeId ${change.id}`,
      };
    }
    if (isNew) this.#sealed.set(change.id, []);
    if (change) this.#volumes.get(change.id)!.sinceMs = nowMs;
    const toSeal = this.#seal(layout);
    const command = change?.command ?? (isComplete ? this.#dailyComparison(nowMs) : undefined);
    return { seals: [...this.#sealed], toSeal, toUnseal, command };
  }

  #dailyComparison(nowMs: number): string | undefined {
    if (nowMs - this.#comparedMs < compareEveryMs) return undefined;
    this.#comparedMs = nowMs;
    return compare;
  }

  /** Returns the writable copies of the sealed volumes. A new copy is writable, and so is one whose server restarted. */
  #seal(layout: Layout): Copy[] {
    return [...this.#sealed].flatMap(([id, servers]) => {
      const writable = copiesOf(layout, id).filter(({ isReadOnly }) => !isReadOnly);
      this.#sealed.set(id, [...new Set([...servers, ...writable.map(({ server }) => server)])]);
      return writable;
    });
  }

  #observe({ servers, volumes }: Layout, nowMs: number): void {
    this.#servers.observe(servers.join(), nowMs);
    this.#volumes = new Map(
      [...volumes].map(([id, copies]) => {
        const holders = copies.map(({ server }) => server).sort();
        return [id, (this.#volumes.get(id) ?? new Stability()).observe(holders.join(), nowMs)];
      }),
    );
  }

  #sinceMs(id: number): number {
    return this.#volumes.get(id)!.sinceMs;
  }

  #additions(layout: Layout): Change[] {
    const targets = emptiestFirst(layout).filter((server) => !layout.fullServers.includes(server));
    return [...layout.volumes].flatMap(([id, copies]) => {
      const target = copies.length < this.#wanted.copies && targets.find((each) => !holds(copies, each));
      const source = largestFirst(copies)[0]!.server;
      return target ? { id, command: `volume.copy -source ${source} -target ${target} -volumeId ${id}` } : [];
    });
  }

  #deletions(layout: Layout): Change[] {
    const order = emptiestFirst(layout);
    return [...layout.volumes]
      .filter(([, copies]) => copies.length > this.#wanted.copies)
      .map(([id, copies]) => {
        const byLoad = copies.toSorted(
          (left, right) => order.indexOf(left.server) - order.indexOf(right.server),
        );
        return { id, command: `volume.delete -node ${largestFirst(byLoad).at(-1)!.server} -volumeId ${id}` };
      });
  }

  /** In 4.18, volume.balance does not count its own moves, and so empties one server after another without end. */
  #moves(layout: Layout): Change[] {
    const [order, counts] = [emptiestFirst(layout), countsOf(layout)];
    const [target, source] = [order.find((each) => !layout.fullServers.includes(each)), order.at(-1)!];
    if (!target || counts.get(source)! - counts.get(target)! < 2) return [];
    return [...layout.volumes]
      .filter(([, copies]) => holds(copies, source) && !holds(copies, target))
      .map(([id]) => ({ id, command: `volume.move -source ${source} -target ${target} -volumeId ${id}` }));
  }

  /** Forgets the sealed volumes that may be written again or no longer exist, and returns their copies. */
  #release(layout: Layout, next: Change | undefined, nowMs: number): Copy[] {
    return [...this.#sealed].flatMap(([id, servers]) => {
      const copies = copiesOf(layout, id);
      const isSafe = copies.length === this.#wanted.copies && nowMs - this.#sinceMs(id) >= forgetMs;
      if (id === next?.id || (copies.length > 0 && !isSafe)) return [];
      this.#sealed.delete(id);
      return copies.filter(({ server }) => servers.includes(server));
    });
  }
}

const copiesOf = ({ volumes }: Layout, id: number): Copy[] => volumes.get(id) ?? [];
const holds = (copies: readonly Copy[], server: string): boolean =>
  copies.some((each) => each.server === server);
const largestFirst = (copies: readonly Copy[]): Copy[] =>
  copies.toSorted((left, right) => right.bytes - left.bytes);

function countsOf({ servers, volumes }: Layout): Map<string, number> {
  const counts = new Map(servers.map((server) => [server, 0]));
  for (const { server } of [...volumes.values()].flat()) counts.set(server, counts.get(server)! + 1);
  return counts;
}

function emptiestFirst(layout: Layout): string[] {
  const counts = countsOf(layout);
  return layout.servers.toSorted((left, right) => counts.get(left)! - counts.get(right)!);
}
