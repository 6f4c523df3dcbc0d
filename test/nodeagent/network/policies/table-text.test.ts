/**
 * Tests the nftables text for network policies against a small model of the kernel that rejects what nft
 * would reject.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { NetworkPolicy, Task } from '../../../../api/kinds/resources.ts';
import { syntaxByFamily } from '../../../../nodeagent/network/ip-family.ts';
import { decideTable, type PolicyTable } from '../../../../nodeagent/network/policies/decide-table.ts';
import { tableChanges, wholeTable } from '../../../../nodeagent/network/policies/table-text.ts';

/** A minimal model of nftables that tracks the contents of sets, maps and chains. */
class SmallKernel {
  readonly state = new Map<string, Set<string>>();

  run(text: string): this {
    for (const line of text.split('\n').filter(Boolean))
      this.#do(line.replace('ip gantry-policies', '').split(/ +/));
    for (const used of this.#references()) if (!this.state.has(used)) throw new Error(`there is no ${used}`);
    return this;
  }

  #references(): string[] {
    const all = [...this.state.values()].flatMap((contents) => [...contents]).join('\n');
    return [...all.matchAll(/(?:jump |@)(\w+)/g)].map(([, name = '']) => name);
  }

  #do([verb, what, name = '', ...rest]: string[]): void {
    const contents = this.state.get(name);
    if (what === 'table') {
      if (verb === 'delete') this.state.clear();
    } else if (what === 'element') {
      const elements = /\{ (.*) \}/.exec(rest.join(' '))?.[1]?.split(', ') ?? [];
      for (const element of elements) {
        if (!contents || contents.has(element) === (verb === 'add'))
          throw new Error(`${verb} ${name} ${element}`);
        if (verb === 'add') contents.add(element);
        else contents.delete(element);
      }
    } else if (what === 'rule') contents?.add(rest.join(' '));
    else if (verb === 'flush') contents?.clear();
    else if (verb === 'delete') this.state.delete(name);
    else if (contents) throw new Error(`${name} is there already`);
    else this.state.set(name, new Set());
  }
}

const peerOf = (app: string) => ({ podSelector: { matchLabels: { app } } });
const labels = fc.constantFrom('a', 'b', 'c');
const peer = labels.map(peerOf);
const rule = fc.record({
  from: fc.array(peer, { maxLength: 2 }),
  ports: fc.array(fc.record({ port: fc.integer({ min: 1, max: 9 }) }), { maxLength: 2 }),
});
const cluster = fc.record({
  tasks: fc.uniqueArray(fc.tuple(fc.integer({ min: 1, max: 9 }), labels), {
    selector: ([last]) => last,
    maxLength: 6,
  }),
  policies: fc.array(fc.record({ app: labels, ingress: fc.array(rule, { maxLength: 2 }) }), { maxLength: 4 }),
});

interface Cluster {
  /** The last octet of each task's address, and its app label. */
  tasks: [number, string][];
  policies: { app: string; ingress: object[] }[];
}

function tableOf({ tasks, policies }: Cluster): PolicyTable {
  const local = tasks.map(([last, app]) => ({
    address: `10.0.0.${last}`,
    task: {
      metadata: { namespace: 'default', labels: { app } },
      spec: { containers: [] },
    } as unknown as Task,
  }));
  const all = policies.map(
    ({ app, ingress }, index) =>
      ({
        metadata: { namespace: 'default', name: `p${index}` },
        spec: { podSelector: { matchLabels: { app } }, policyTypes: ['Ingress', 'Egress'], ingress },
      }) as unknown as NetworkPolicy,
  );
  return decideTable({
    tasks: local,
    policiesIn: () => all,
    elementsOf: ({ podSelector }) =>
      new Set(
        local
          .filter(({ task }) => task.metadata.labels?.['app'] === podSelector.matchLabels?.['app'])
          .map(({ address }) => address),
      ),
  });
}

describe('the nftables table for network policies', () => {
  test('is the same after incremental updates as after a full rewrite, with no dangling references', async () => {
    await fc.assert(
      fc.property(cluster, cluster, (first, second) => {
        const [before, after] = [tableOf(first), tableOf(second)];
        const changed = new SmallKernel().run(wholeTable(before)).run(tableChanges(before, after));
        expect(changed.state).toEqual(new SmallKernel().run(wholeTable(after)).state);
        expect(tableChanges(after, tableOf(second))).toBe('');
      }),
    );
  });

  test("adds a single set element when a new pod matches a rule's peers", () => {
    const policies = [
      { app: 'a', ingress: [{ from: [{ podSelector: { matchLabels: { app: 'b' } } }], ports: [] }] },
    ];
    const [before, after] = [
      tableOf({ tasks: [[1, 'a']], policies }),
      tableOf({
        tasks: [
          [1, 'a'],
          [2, 'b'],
        ],
        policies,
      }),
    ];
    expect(tableChanges(before, after)).toMatch(
      /^add element ip gantry-policies peers_\w+ \{ 10\.0\.0\.2 \}\n$/,
    );
  });

  test('subtracts exceptions from IP blocks and merges overlapping port ranges', () => {
    const block = { cidr: '172.17.0.0/16', except: ['172.17.1.0/24'] };
    const ports = [{ port: 80, endPort: 90 }, { port: 85 }, { port: 53, protocol: 'UDP' as const }];
    const policy = { spec: { podSelector: {}, ingress: [{ from: [{ ipBlock: block }], ports }] } };
    const table = decideTable({
      tasks: [{ address: '10.0.0.1', task: { metadata: {}, spec: { containers: [] } } as unknown as Task }],
      policiesIn: () => [{ metadata: { name: 'p' }, ...policy } as NetworkPolicy],
      elementsOf: () => new Set(),
    });
    const from = 'ip saddr { 172.17.0.0-172.17.0.255, 172.17.2.0-172.17.255.255 }';
    expect([...table.chains.values()]).toEqual([
      [`${from} tcp dport { 80-90 } return`, `${from} udp dport { 53 } return`, 'drop'],
    ]);
  });

  test('contains only the addresses of its own IP family', () => {
    const spec = {
      podSelector: {},
      ingress: [{ from: [{ ipBlock: { cidr: '2001:db8::/32' } }, peerOf('b')] }],
    };
    const task = { metadata: {}, spec: { containers: [] } } as unknown as Task;
    const facts = {
      tasks: ['10.0.0.1', 'fd88::1'].map((address) => ({ address, task })),
      policiesIn: () => [{ metadata: { name: 'p' }, spec } as NetworkPolicy],
      elementsOf: () => new Set(['10.0.0.2', 'fd88::2']),
    };
    const [first, second] = [decideTable(facts), decideTable(facts, syntaxByFamily[6])];
    expect([...first.ingress.keys(), ...second.ingress.keys()]).toEqual(['10.0.0.1', 'fd88::1']);
    expect([...first.sets.values(), ...second.sets.values()].map(({ elements }) => [...elements])).toEqual([
      ['10.0.0.2'],
      ['fd88::2'],
    ]);
    expect([...first.chains.values()].flat().join()).not.toContain('2001');
    expect([...second.chains.values()].flat()[0]).toMatch(/^ip6 saddr \{ 2001:db8::-2001:db8:ffff:/);
    expect(wholeTable(second)).not.toMatch(/ipv4_addr| ip /);
  });
});
