// @module-tag release
/** Creates and deletes tasks that use every kind of node resource, and checks that nothing leaks. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ConfigMap, Secret, Service, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { namespacePath } from '../../cluster/local/network.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';
import { nodeTraces } from './node-traces.ts';

const cycles = 100;
const atOnce = 4;
/** Tolerance for the connections and files that the agent opens and closes in normal operation. */
const fewDescriptors = 6;
const cluster = new LocalCluster('leaks');
const namespace = 'default';
let client: HttpClient;

beforeAll(async () => {
  await cluster.up('--nodes', '1');
  client = connect(await loadClusterConfig([join(cluster.directory, 'kubeconfig')]));
  await client.create(ConfigMap, { metadata: { name: 'words', namespace }, data: { word: 'hello' } });
  await client.create(Secret, { metadata: { name: 'keys', namespace }, stringData: { key: 'abc' } });
  await client.create(Service, {
    metadata: { name: 'web', namespace },
    spec: { selector: { app: 'leak' }, ports: [{ port: 80, targetPort: 80 }] },
  });
});
afterAll(async () => {
  client?.close();
  await cluster.remove();
});

/**
 * Creates a task with its own cgroup, user namespace and rate-limited network, a host port, every kind of
 * volume, probes and hooks.
 */
function createTask(name: string, index: number): Promise<Task> {
  const volumeMounts = ['disk', 'memory', 'words', 'keys'].map((volume) => ({
    name: volume,
    mountPath: `/v/${volume}`,
    ...(volume === 'memory' ? { subPath: 'part' } : {}),
  }));
  return client.create(Task, {
    metadata: { name, namespace, labels: { app: 'leak' } },
    spec: {
      restartPolicy: 'Never',
      ...(index % 3 === 0 ? { runPolicy: 'AtMostOnce' as const } : {}),
      hostNetwork: false,
      terminationGracePeriodSeconds: 1,
      volumes: [
        { name: 'disk', emptyDir: {} },
        { name: 'memory', emptyDir: { medium: 'Memory' } },
        { name: 'words', configMap: { name: 'words' } },
        { name: 'keys', secret: { secretName: 'keys' } },
      ],
      initContainers: [{ name: 'first', image: 'busybox', command: ['true'], volumeMounts }],
      containers: [
        {
          name: 'main',
          image: 'busybox',
          // Half of the tasks exit on their own, and the rest are terminated.
          command: index % 2 ? ['sh', '-c', 'sleep 0.3'] : ['sleep', '1000'],
          volumeMounts,
          ports: [{ containerPort: 80, hostPort: 9000 + (index % atOnce) }],
          resources: {
            limits: { 'gantry.dev/network-bandwidth': '100M', 'gantry.dev/disk-bandwidth': '100M' },
          },
          readinessProbe: { exec: { command: ['true'] }, periodSeconds: 1 },
          lifecycle: { preStop: { exec: { command: ['true'] } } },
        },
      ],
    },
  });
}

async function cycle(index: number): Promise<void> {
  const name = `leak-${index}`;
  const key = { namespace, name };
  await createTask(name, index);
  await eventually(`${name} is as far as it gets`, async () => {
    const { status } = await client.get(Task, key);
    return status.phase === (index % 2 ? 'Succeeded' : 'Running');
  });
  await client.delete(Task, key);
  await eventually(`${name} is gone`, () =>
    client.get(Task, key).then(
      () => false,
      (error: unknown) => hasReason(error, 'NotFound'),
    ),
  );
}

async function runCycles(from: number, count: number): Promise<void> {
  const lanes = Array.from({ length: atOnce }, async (_, lane) => {
    for (let index = from + lane; index < from + count; index += atOnce) await cycle(index);
  });
  await Promise.all(lanes);
}

interface Network {
  /** The nftables tables, sorted, because a rewritten table moves to the end of the listing. */
  nft: string[];
  /** Whether the anti-spoofing table still lists task interfaces. The agent prunes them once a minute. */
  holdsLinks: boolean;
  iptables: string;
  links: string[];
  namespaces: string[];
}

/** Returns the state of the node's network namespace, and the cluster's network namespaces. */
async function network(): Promise<Network> {
  const [node] = cluster.record.nodes;
  const inside = async (...command: string[]): Promise<string> => {
    const { stdout } = await execa('nsenter', [
      `--net=${namespacePath(node?.networkNamespace ?? '')}`,
      ...command,
    ]);
    return stdout;
  };
  const counted = /\[\d+:\d+\]|^#.*$|counter packets \d+ bytes \d+/gm;
  const links = JSON.parse(await inside('ip', '-json', 'link')) as { ifname: string }[];
  const tables = `${await inside('nft', 'list', 'ruleset')}\n`.replace(counted, '').split(/^(?=table)/m);
  const isOfSources = (table: string): boolean => table.startsWith('table bridge gantry-sources');
  return {
    nft: tables.filter((table) => !isOfSources(table)).sort(),
    holdsLinks: tables.some((table) => isOfSources(table) && table.includes('elements')),
    iptables: (await inside('iptables-save')).replace(counted, ''),
    links: links.map(({ ifname }) => ifname).sort(),
    namespaces: readdirSync('/var/run/netns').filter((name) => name.includes(cluster.machineName)),
  };
}

function agentPid(): number {
  return cluster.parts.parts['node-n1']?.pid ?? 0;
}

const descriptors = (): number => readdirSync(`/proc/${agentPid()}/fd`).length;

/** Returns the programs of the agent's child processes, including zombies. */
function children(): string[] {
  const pids = readFileSync(`/proc/${agentPid()}/task/${agentPid()}/children`, 'utf8').trim();
  return pids === '' ? [] : pids.split(' ').map((pid) => readFileSync(`/proc/${pid}/comm`, 'utf8').trim());
}

it(
  `tasks leak nothing over ${cycles} cycles`,
  async () => {
    // Warm up: the first tasks create what is shared and permanent (the bridge, tables and connections).
    await runCycles(0, atOnce);
    await eventually('the first ones leave nothing', () => nodeTraces(cluster, 'n1').length === 0);
    const before = await eventually('the last endpoint has left the rules', async () => {
      const now = await network();
      return now.nft.join('').includes('dport 80 reject') && { ...now, holdsLinks: false };
    });
    const rules = before.iptables.split('\n').filter((line) => line.startsWith('-A'));
    expect(rules, 'tasks that start side by side make shared rules once').toEqual([...new Set(rules)]);
    const [descriptorsBefore, agentBefore] = [descriptors(), agentPid()];
    await runCycles(atOnce, cycles);
    await eventually('nothing is left', () => nodeTraces(cluster, 'n1').length === 0).catch(() =>
      expect(nodeTraces(cluster, 'n1')).toEqual([]),
    );
    await eventually('rules and links are as before', async () =>
      isDeepStrictEqual(await network(), before),
    ).catch(async () => expect(await network()).toEqual(before));
    // The periodic checks of the firewall keep one worker (nodeagent/syscalls/workers.ts) from expiring.
    await eventually('the agent has at most one child, an idle worker', () => {
      expect([[], ['gantry-syscalls']]).toContainEqual(children());
      return true;
    });
    await eventually('descriptors are as before', () => {
      expect(descriptors()).toBeLessThanOrEqual(descriptorsBefore + fewDescriptors);
      return true;
    });
    expect(agentPid()).toBe(agentBefore);
  },
  150_000 + cycles * 10_000,
);
