/**
 * What network policies cost a node of a cluster with 10,000 pods: to put in its rules, to change them when a pod comes, and for each
 * packet, beside the same node without them. In network namespaces of its own, as root; packets are those of `ping`, in turns, so that
 * all see the same machine.
 */
import { execa } from 'execa';
import type { PeerGroup } from '../../api/kinds/networking/policies/peer-groups.ts';
import type { Namespace, NetworkPolicy, Task } from '../../api/kinds/resources.ts';
import { peerAddresses } from '../../controllers/network-policy/decide.ts';
import { decideTable, type PolicyTable } from '../../nodeagent/network/policies/decide-table.ts';
import { policyTableName, tableChanges, wholeTable } from '../../nodeagent/network/policies/table-text.ts';
import { crossingTable } from '../../nodeagent/network/routes/crossing-table.ts';
import { percentile, type Table } from '../kit/table.ts';

const places = 100;
const appsInPlace = 10;
const turns = 15;
const packets = 20_000;
const changes = 50;
const prefix = `gantry-bench-${process.pid}`;
const [node, client, server] = ['node', 'client', 'server'].map((end) => `${prefix}-${end}`) as [
  string,
  string,
  string,
];

/** Pod 7 of each namespace is on node 7. The first ten namespaces are those that may look at everybody. */
const namespaces = Array.from(
  { length: places },
  (_, place) =>
    ({
      metadata: { name: `n${place}`, labels: { role: place < 10 ? 'monitoring' : 'app' } },
    }) as unknown as Namespace,
);
const tasks = new Map(
  namespaces.map(({ metadata }, place) => [
    metadata.name,
    Array.from({ length: places }, (_, index) => podOf(metadata.name, index, `10.64.${index}.${place + 2}`)),
  ]),
);

function podOf(namespace: string, index: number, address: string): Task {
  return {
    metadata: { namespace, name: `p${index}`, labels: { app: `a${index % appsInPlace}` } },
    spec: { hostNetwork: false, containers: [] },
    status: { phase: 'Running', addresses: [address] },
  } as unknown as Task;
}

/** For each app of each namespace: who comes before it may connect, everybody to another port, and monitoring to all. */
const policies = new Map(
  namespaces.map(({ metadata: { name: namespace } }) => [
    namespace,
    Array.from({ length: appsInPlace }, (_, app) => policyOf(namespace, app)),
  ]),
);

function policyOf(namespace: string, app: number): NetworkPolicy {
  const before = { podSelector: { matchLabels: { app: `a${(app + 9) % appsInPlace}` } } };
  const monitoring = { namespaceSelector: { matchLabels: { role: 'monitoring' } } };
  const spec = {
    podSelector: { matchLabels: { app: `a${app}` } },
    policyTypes: ['Ingress'],
    ingress: [
      { from: [before], ports: [{ port: 80 }] },
      { from: [{ namespaceSelector: {} }], ports: [{ port: 443 }] },
      { from: [monitoring] },
    ],
  };
  return { metadata: { namespace, name: `a${app}` }, spec } as unknown as NetworkPolicy;
}

export async function run(): Promise<Table[]> {
  const known = new Map<string, Set<string>>();
  const elementsOf = (group: PeerGroup): Set<string> => {
    const before = known.get(group.id);
    if (before) return before;
    const found = peerAddresses(group, { namespaces, tasksIn: (name) => tasks.get(name) ?? [] });
    const all = new Set(found.flatMap(({ endpoints }) => endpoints.flatMap((each) => each.addresses)));
    known.set(group.id, all);
    return all;
  };
  const local = [...tasks.values()].map(([task]) => ({
    address: task?.status.addresses?.[0] ?? '',
    task: task!,
  }));
  const tableFor = (some: typeof local): PolicyTable =>
    decideTable({ tasks: some, policiesIn: (name) => policies.get(name) ?? [], elementsOf });
  const [target] = local.slice(-1);
  const whole = tableFor(local);
  try {
    await layOut(target?.address ?? '', tasks.get('n3')?.[7]?.status.addresses?.[0] ?? '');
    const put = await timed(() => nft(wholeTable(whole)));
    return [
      await changing(whole, tableFor, { local, known, put }),
      await perPacket(target?.address ?? '', whole, tableFor(local.slice(-1))),
    ];
  } finally {
    for (const end of [node, client, server]) await execa('ip', ['netns', 'delete', end], { reject: false });
  }
}

interface Loaded {
  local: { address: string; task: Task }[];
  known: Map<string, Set<string>>;
  put: number;
}

/** A pod of monitoring comes and goes elsewhere: what the node does about it, from the look at its policies on. */
async function changing(
  first: PolicyTable,
  tableFor: (local: Loaded['local']) => PolicyTable,
  { local, known, put }: Loaded,
): Promise<Table> {
  const [id, group = new Set<string>()] = [...known].sort(
    ([, left], [, right]) => right.size - left.size,
  )[0] ?? [''];
  const samples: number[] = [];
  let table = first;
  for (let change = 0; change < changes; change++) {
    const next = new Set(group);
    if (change % 2 === 0) next.add('10.65.0.1');
    known.set(id, next);
    samples.push(
      await timed(async () => {
        const after = tableFor(local);
        await nft(tableChanges(table, after));
        table = after;
      }),
    );
  }
  const elements = [...first.sets.values()].reduce((sum, set) => sum + set.elements.size, 0);
  return {
    title: `Rules of a node with ${local.length} pods, in a cluster of ${places * places} with ${places * appsInPlace} policies, ms`,
    columns: ['', 'p50', 'p99'],
    rows: [
      ['all of them, as when an agent starts', put, put],
      [
        `one pod more or less in a group of ${group.size.toLocaleString('en-US')}`,
        percentile(samples, 0.5),
        percentile(samples, 0.99),
      ],
    ],
    notes: [
      `${first.chains.size} chains, ${first.sets.size} sets with ${elements.toLocaleString('en-US')} addresses`,
    ],
  };
}

async function perPacket(address: string, whole: PolicyTable, single: PolicyTable): Promise<Table> {
  const kinds: [string, string][] = [
    ['no policies', `add table ip ${policyTableName}\ndelete table ip ${policyTableName}\n`],
    ['policies for one pod', wholeTable(single)],
    ['policies for all', wholeTable(whole)],
  ];
  const samples = kinds.map((): number[] => []);
  for (let turn = 0; turn < turns; turn++)
    for (const [index, [, rules]] of kinds.entries()) {
      await nft(rules);
      samples[index]?.push(await roundTripUs(address));
    }
  const best = samples.map((each) => Math.min(...each));
  return {
    title: `There and back through the node, ${packets.toLocaleString('en-US')} packets in each of ${turns} turns, µs`,
    columns: ['', 'best turn', 'median turn', 'to none'],
    rows: kinds.map(([label], index) => [
      label,
      best[index] ?? 0,
      percentile(samples[index] ?? [], 0.5),
      `${((best[index] ?? 0) / (best[0] ?? 1)).toFixed(2)} ×`,
    ]),
  };
}

async function roundTripUs(address: string): Promise<number> {
  const { stdout } = await inside(client, 'busybox', 'ping', '-q', '-A', '-c', String(packets), address);
  return Number(/= [\d.]+\/([\d.]+)\//.exec(stdout)?.[1]) * 1000;
}

/** The client is a pod of monitoring on another node. */
async function layOut(target: string, from: string): Promise<void> {
  for (const end of [node, client, server]) await execa('ip', ['netns', 'add', end]);
  for (const [end, address] of [
    [client, from],
    [server, target],
  ] as const) {
    const link = end === client ? 'client' : 'server';
    await execa('ip', [
      'link',
      'add',
      link,
      'netns',
      node,
      'type',
      'veth',
      'peer',
      'name',
      'eth0',
      'netns',
      end,
    ]);
    await inside(end, 'ip', 'address', 'add', `${address}/32`, 'dev', 'eth0');
    await inside(end, 'ip', 'link', 'set', 'eth0', 'up');
    await inside(node, 'ip', 'address', 'add', '169.254.1.1/32', 'dev', link);
    await inside(node, 'ip', 'link', 'set', link, 'up');
    await inside(end, 'ip', 'route', 'add', '169.254.1.1', 'dev', 'eth0');
    await inside(end, 'ip', 'route', 'add', 'default', 'via', '169.254.1.1');
    await inside(node, 'ip', 'route', 'add', address, 'dev', link);
  }
  await inside(node, 'sysctl', '-qw', 'net.ipv4.ip_forward=1');
  // As every node has them: connections are tracked anyway.
  await nft(crossingTable('10.64.0.0/24', [], ['10.64.0.0/16']));
}

const inside = (namespace: string, ...command: string[]) =>
  execa('ip', ['netns', 'exec', namespace, ...command]);
const nft = (input: string) => execa('ip', ['netns', 'exec', node, 'nft', '-f', '-'], { input });

async function timed(act: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await act();
  return performance.now() - beganMs;
}
