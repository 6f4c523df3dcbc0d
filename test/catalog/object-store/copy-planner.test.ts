import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CopyPlanner, type Seals } from '../../../catalog/object-store/copy-planner.ts';
import type { Copy } from '../../../catalog/object-store/layout.ts';

const minute = 60_000;
const passMs = 5000;

/**
 * Models the two faults of SeaweedFS that the planner prevents. A server that returns serves its old copy, and a server
 * that still has a volume's former location loses the second copy of a write.
 */
class Store {
  nowMs = 0;
  servers: string[];
  commands: string[] = [];
  down = new Set<string>();
  /** A write adds one byte. */
  copies: Copy[] = [];
  #seals: Seals = [];
  #movedMs = new Map<number, number>();
  #planner!: CopyPlanner;

  constructor(servers: string, placement: string[]) {
    this.servers = [...servers];
    for (const [id, holders] of placement.entries())
      for (const server of holders) this.copies.push({ id, server, bytes: 0, isReadOnly: false });
    this.restartPlanner();
  }

  restartPlanner() {
    this.#planner = new CopyPlanner({ servers: this.servers.length, copies: 2 }, this.#seals);
  }

  start(server: string) {
    this.down.delete(server);
    for (const copy of this.copies) if (copy.server === server) copy.isReadOnly = false;
  }

  replace(server: string) {
    this.copies = this.copies.filter((copy) => copy.server !== server);
  }

  holders = (id: number) => this.copies.filter((copy) => copy.id === id).map(({ server }) => server);
  counts = () => this.servers.map((server) => this.copies.filter((copy) => copy.server === server).length);

  run(ms: number) {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += passMs) {
      const layout = this.#layout();
      const { seals, toSeal, toUnseal, command } = this.#planner.plan(layout, this.nowMs);
      this.#seals = structuredClone(seals);
      for (const copy of toUnseal) copy.isReadOnly = false;
      for (const copy of toSeal) copy.isReadOnly = true;
      if (command) this.#execute(command);
      this.#write();
    }
  }

  #layout() {
    const volumes = new Map<number, Copy[]>();
    for (const copy of this.copies.filter(({ server }) => !this.down.has(server)))
      volumes.set(copy.id, [...(volumes.get(copy.id) ?? []), copy]);
    return { servers: this.servers.filter((server) => !this.down.has(server)), fullServers: [], volumes };
  }

  #execute(command: string) {
    this.commands.push(command);
    const flag = (name: string) => new RegExp(`-${name} (\\S+)`).exec(command)?.[1];
    const id = Number(flag('volumeId'));
    const source = this.copies.find(
      (copy) => copy.id === id && copy.server === (flag('source') ?? flag('node')),
    );
    if (!source) return;
    this.#movedMs.set(id, this.nowMs);
    if (flag('target'))
      this.copies.push({ id, server: flag('target')!, bytes: source.bytes, isReadOnly: false });
    if (!command.startsWith('volume.copy')) this.copies = this.copies.filter((copy) => copy !== source);
  }

  #write() {
    for (const [id, copies] of this.#layout().volumes) {
      if (copies.length !== 2 || copies.some(({ isReadOnly }) => isReadOnly)) continue;
      if (this.nowMs - this.#movedMs.get(id)! < 10 * minute)
        throw new Error(`a write to volume ${id} has one copy`);
      if (this.holders(id).length > 2) throw new Error(`a copy of volume ${id} misses a write`);
      for (const copy of copies) copy.bytes++;
    }
  }
}

const threeServers = () => new Store('abc', ['ab', 'bc', 'ac']);
const changes = ({ commands }: Store) => commands.filter((command) => !command.startsWith('volume.check'));
const sealed = ({ copies }: Store) => copies.filter(({ isReadOnly }) => isReadOnly);

it('copies nothing during a rolling restart', () => {
  const store = threeServers();
  for (const server of store.servers) {
    store.down.add(server);
    store.run(9 * minute);
    store.start(server);
    store.run(passMs);
  }
  expect(changes(store)).toEqual([]);
});

it('copies the data of a server that stays down, and keeps it sealed until that has returned', () => {
  const store = threeServers();
  store.down.add('a');
  store.run(60 * minute);
  expect([0, 2].map((id) => store.holders(id).sort().join(''))).toEqual(['abc', 'abc']);
  expect(sealed(store)).toHaveLength(4);
  store.start('a');
  store.run(15 * minute);
  expect(store.counts()).toEqual([2, 2, 2]);
  expect(sealed(store)).toEqual([]);
});

it('fills an empty replacement within a minute', () => {
  const store = threeServers();
  store.run(minute);
  store.replace('a');
  store.run(minute);
  expect(store.counts()).toEqual([2, 2, 2]);
});

it('compares the copies of a volume before it deletes the smallest', () => {
  const store = new Store('abc', ['abc']);
  for (const copy of store.copies) copy.bytes = copy.server === 'b' ? 1 : 2;
  store.run(minute);
  expect(store.commands.slice(0, 2)).toEqual([
    'volume.check.disk -apply -nonRepairThreshold 1 -slow -volumeId 0',
    'volume.delete -node b -volumeId 0',
  ]);
});

it('does not unseal a copy that SeaweedFS has made read-only', () => {
  const store = new Store('abc', ['a']);
  store.copies[0]!.isReadOnly = true;
  store.run(15 * minute);
  expect(store.copies.map(({ isReadOnly }) => isReadOnly)).toEqual([true, false]);
});

it('lets no copy miss a write, and ends balanced and writable, whatever fails', async () => {
  const event = fc.record({
    type: fc.constantFrom('stop', 'start', 'replace', 'restartPlanner'),
    server: fc.constantFrom(...'abcd'),
    minutes: fc.constantFrom(0.1, 0.5, 2, 11, 22),
  });
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 8 }), (events) => {
      const store = new Store('abcd', ['ab', 'bc', 'ac', 'ab', 'bc', 'ac']);
      for (const { type, server, minutes } of events) {
        const isSpare = store.copies.every(({ id }) => store.holders(id).some((each) => each !== server));
        if (type === 'stop') store.down.add(server);
        else if (type === 'start') store.start(server);
        else if (type === 'replace' && isSpare) store.replace(server);
        else store.restartPlanner();
        store.run(minutes * minute);
      }
      for (const server of store.down) store.start(server);
      store.run(20 * minute);
      expect(store.counts()).toEqual([3, 3, 3, 3]);
      expect(sealed(store)).toEqual([]);
    }),
    { seed: 1, numRuns: 60 },
  );
});
