/**
 * Measures the cost of network policies on one node of a 10,000-pod cluster: installing the rules, updating
 * them when a pod is added, and per-packet latency compared with no policies. Runs as root in dedicated
 * network namespaces. The `ping` rounds alternate, so that background load affects all variants equally.
 */
import { execa } from 'execa';
import type { PeerGroup } from '../../api/kinds/networking/policies/peer-groups.ts';
import type { Namespace, NetworkPolicy, Task } from '../../api/kinds/resources.ts';
import { peerAddresses } from '../../controllers/networking/network-policy/decide.ts';
import { decideTable, type PolicyTable } from '../../nodeagent/network/policies/decide-table.ts';
import { policyTableName, tableChanges, wholeTable } from '../../nodeagent/network/policies/table-text.ts';
import { interNodeTable } from '../../nodeagent/network/routes/inter-node-table.ts';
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

/**
 * The simulated namespaces. Pod N of each namespace runs on node N. The first ten are monitoring namespaces,
 * which may connect to every pod.
 */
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

/**
 * One policy per app and namespace. It allows the previous app on port 80, all namespaces on port 443, and
 * monitoring on all ports.
 */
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

/**
 * Measures the time to recompute and apply the node's rules when a monitoring pod on another node is added or
 * removed.
 */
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
    title: `Time in ms to apply the rules on a node with ${local.length} pods, in a cluster with ${places * places} pods and ${places * appsInPlace} policies`,
    columns: ['', 'p50', 'p99'],
    rows: [
      ['all rules, as at agent startup', put, put],
      [
        `add or remove one pod in a peer group of ${group.size.toLocaleString('en-US')}`,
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
    ['policies for all pods', wholeTable(whole)],
  ];
  const samples = kinds.map((): number[] => []);
  for (let turn = 0; turn < turns; turn++)
    for (const [index, [, rules]] of kinds.entries()) {
      await nft(rules);
      samples[index]?.push(await roundTripUs(address));
    }
  const best = samples.map((each) => Math.min(...each));
  return {
    title: `Round-trip time through the node in µs, ${turns} rounds of ${packets.toLocaleString('en-US')} packets`,
    columns: ['', 'best round', 'median round', 'vs. no policies'],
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

/** Creates the network namespaces and links. The client acts as a monitoring pod on another node. */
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
  // Install the rules that every node has, so that the baseline also includes connection tracking.
  await nft(interNodeTable('10.64.0.0/24', [], ['10.64.0.0/16']));
}

const inside = (namespace: string, ...command: string[]) =>
  execa('ip', ['netns', 'exec', namespace, ...command]);
const nft = (input: string) => execa('ip', ['netns', 'exec', node, 'nft', '-f', '-'], { input });

async function timed(act: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await act();
  return performance.now() - beganMs;
}
