import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import { ReservedPorts } from '../../../cluster/host/ports.ts';
import { type ClusterRecord, clusterHome } from '../../../cluster/local/cluster-home.ts';
import { componentsOf, nodeProgram } from '../../../cluster/local/components.ts';
import { type Plan, planCluster, wholeNumber } from '../../../cluster/local/plan.ts';
import { freePorts } from '../../kit/free-port.ts';

const home = clusterHome('dev', { home: '/home/ann', isRoot: false });

const runs: Plan['hasPort'] = async () => true;

/** Plans a cluster. By default, `hasPort` reports that no component is running. */
async function plan(
  flags: Omit<Plan['options'], 'name'>,
  known?: ClusterRecord,
  hasPort: Plan['hasPort'] = async () => false,
): Promise<ClusterRecord> {
  const ports = new ReservedPorts();
  const options = { name: home.name, ...flags };
  const { driver = 'unconfined' } = options;
  return planCluster({ home, known, options, namespaces: false, driver, hasPort, ports }).finally(() =>
    ports.release(),
  );
}

describe('the plan of a cluster', () => {
  it('defaults to three nodes and the embedded store', async () => {
    const record = await plan({});
    expect(record.nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
    expect(record.store).toBe('embedded:/home/ann/.gantry/dev/store');
    expect(new Set(record.nodes.map(({ port }) => port)).size).toBe(3);
  });

  it("lets only the first node offer the machine's GPUs", async () => {
    const record = await plan({});
    const sources = record.nodes.map(
      (node) => /--nvidia-gpus (\w+)/.exec(nodeProgram(home, record, node).args.join(' '))?.[1],
    );
    expect(sources).toEqual([undefined, 'none', 'none']);
  });

  it('resolves Mesos port 0 to a concrete port, so that frameworks can find it', async () => {
    expect((await plan({ mesos: '0' })).mesosPort).toBeGreaterThan(0);
  });

  it('keeps the nodes that node pools have provisioned', async () => {
    const known = await plan({ nodes: '1' });
    const machine = { index: 101, agentFlags: ['labels=pool=big'] };
    const fetched = { ...known.nodes[0]!, name: 'big-1', port: 12_345, machine };
    const { nodes } = await plan({ nodes: '2' }, { ...known, nodes: [...known.nodes, fetched] });
    expect(nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'big-1']);
    const parts = componentsOf(home, { ...known, nodes }, { node: 'node', dist: '/dist' });
    expect(parts.at(-1)?.args.at(-1)).toBe('--labels=pool=big');
  });

  it('assigns a unique port to each component, even with many nodes on the host network', async () => {
    const { apiPort, schedulerMetricsPort, nodes, etcd } = await plan({ nodes: '12', etcd: '3' });
    const members = etcd.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]);
    const ports = [apiPort, schedulerMetricsPort, ...nodes.map(({ port }) => port), ...members];
    expect(new Set(ports).size).toBe(20);
  });

  it('remembers disabled controllers and rejects unknown controller names', async () => {
    const record = await plan({ nodes: '0' }, await plan({ nodes: '0', controllers: '*,-deployment' }));
    const parts = componentsOf(home, record, { node: 'node', dist: '/dist' });
    expect(parts[1]?.args.slice(-2)).toEqual(['--controllers', '*,-deployment']);
    await expect(plan({ controllers: '*,-deployments' })).rejects.toThrow(/unknown controller 'deployments'/);
  });

  it('can be a bare control plane', async () => {
    const record = await plan({ nodes: '0' });
    const parts = componentsOf(home, record, { node: 'node', dist: '/dist' });
    expect(parts.map(({ name }) => name)).toEqual(['apiserver', 'controllers', 'scheduler']);
  });

  it('serves scheduler metrics on a stable loopback port', async () => {
    const record = await plan({ nodes: '0' });
    const scheduler = componentsOf(home, record, { node: 'node', dist: '/dist' }).at(-1);
    expect(scheduler?.args.slice(-2)).toEqual([
      '--metrics-address',
      `127.0.0.1:${record.schedulerMetricsPort}`,
    ]);
    expect((await plan({}, record)).schedulerMetricsPort).toBe(record.schedulerMetricsPort);
  });

  it('starts the requested schedulers with their profiles and remembers them', async () => {
    const asked = ['default-scheduler=spread', 'batch=docs/examples/scheduler-profile.yaml'];
    const record = await plan({}, await plan({ scheduler: asked }));
    const parts = componentsOf(home, record, { node: 'node', dist: '/dist' });
    const flagOf = (part: string, flag: string): string | undefined => {
      const { args = [] } = parts.find(({ name }) => name === part) ?? {};
      return args[args.indexOf(flag) + 1];
    };
    expect(flagOf('scheduler', '--profile')).toBe('spread');
    expect(flagOf('scheduler-batch', '--name')).toBe('batch');
    expect(flagOf('scheduler-batch', '--profile')).toBe(resolve('docs/examples/scheduler-profile.yaml'));
    await expect(plan({ scheduler: ['batch'] })).rejects.toThrow('must be NAME=PROFILE');
    await expect(plan({ scheduler: ['batch=fast'] })).rejects.toThrow('unknown scheduler profile "fast"');
  });

  it('joins three etcd members into one cluster and starts them first', async () => {
    const record = await plan({ etcd: '3', nodes: '0' });
    expect(record.store).toMatch(/^etcd:\/\/127\.0\.0\.1:\d+,127\.0\.0\.1:\d+,127\.0\.0\.1:\d+$/);
    const [first] = componentsOf(home, record, { node: 'node', dist: '/dist' });
    expect(first?.name).toBe('etcd-0');
    expect(first?.args.find((flag) => flag.startsWith('--initial-cluster='))?.split(',')).toHaveLength(3);
  });

  it.each([
    { members: '3', isOld: false, peerScheme: 'https' },
    { members: '1', isOld: true, peerScheme: 'https' },
    { members: '3', isOld: true, peerScheme: 'http' },
  ])('uses TLS for etcd, except between peers that stored http URLs: %j', async (each) => {
    const known = await plan({ etcd: each.members, nodes: '0' });
    if (each.isOld) for (const member of known.etcd) delete member.peerTls;
    const record = await plan({ etcd: each.members }, known);
    const [first] = componentsOf(home, record, { node: 'node', dist: '/dist' });
    const { clientPort, peerPort } = known.etcd[0]!;
    expect(first?.args).toContain(`--listen-client-urls=https://127.0.0.1:${clientPort}`);
    expect(first?.args).toContain(`--listen-peer-urls=${each.peerScheme}://127.0.0.1:${peerPort}`);
  });

  it('keeps ports, addresses and store of a cluster that exists', async () => {
    const known = await plan({ etcd: true });
    const again = await plan({ nodes: '4' }, known);
    expect(again.nodes.slice(0, 3)).toEqual(known.nodes);
    expect(again.etcd).toEqual(known.etcd);
    expect(again.store).toBe(known.store);
    expect(again.nodes).toHaveLength(4);
  });

  it('uses a machine-wide name that is unique to its home directory', async () => {
    const other = clusterHome('dev', { home: '/home/bob', isRoot: true });
    const same = clusterHome('dev', { home: '/', gantryHome: '/home/bob/.gantry/', isRoot: true });
    expect(other.machineName).toMatch(/^dev-[0-9a-f]{6}$/);
    expect(other.runDirectory).toBe(`/run/gantry/${other.machineName}`);
    expect(other.machineName).not.toBe(home.machineName);
    expect(same.machineName).toBe(other.machineName);
  });

  it.each([{ store: 'etcd://127.0.0.1:2379' }, { nodes: '2' }, { driver: 'oci' }, { etcd: '3' }] as const)(
    'rejects a change that a cluster does not support: %j',
    async (options) => {
      const known = await plan({ etcd: true });
      await expect(plan(options, known)).rejects.toMatchObject({ reason: 'Conflict' });
      for (const driver of ['unconfined', 'auto'] as const)
        expect(await plan({ etcd: true, nodes: '3', driver }, known, runs)).toEqual(known);
    },
  );

  it('changes the API server port of a running cluster and updates every component', async () => {
    const known = await plan({ nodes: '1' });
    const [port = 0] = await freePorts(1);
    const moved = await plan({ port: String(port) }, known, runs);
    expect(await plan({}, known, runs)).toEqual(known);
    const installation = { node: 'node', dist: '/dist' };
    const before = componentsOf(home, known, installation);
    for (const [index, part] of componentsOf(home, moved, installation).entries())
      expect(part).not.toEqual(before[index]);
  });

  it('rejects an unknown agent flag', async () => {
    await expect(plan({ agentFlag: ['cpu-polizy=static'] })).rejects.toThrow(/cpu-polizy/);
  });

  it.each([
    ['--nodes', '-1'],
    ['--nodes', '1.5'],
    ['--nodes', '101'],
    ['--nodes', '0x3'],
  ])('refuses %s %s', (flag, text) => {
    expect(() => wholeNumber(flag, text, 3, 100)).toThrow(ApiError);
  });

  it.each(['..', 'a/b', 'UP', '', 'a-name-that-is-much-too-long'])('refuses the cluster name %j', (name) => {
    expect(() => clusterHome(name, { home: '/home/ann', isRoot: false })).toThrow(ApiError);
  });
});

describe('--offline', () => {
  it('is off for a new cluster, and stays as it was last given', async () => {
    expect((await plan({})).offline).toBe(false);
    const known = await plan({ offline: true });
    expect((await plan({}, known)).offline).toBe(true);
    expect((await plan({ offline: 'false' }, known)).offline).toBe(false);
  });

  it('leaves a cluster of an earlier version as it is', async () => {
    const { offline: _offline, ...earlier } = await plan({});
    expect(await plan({}, earlier)).not.toHaveProperty('offline');
  });

  it('rejects other values', async () => {
    await expect(plan({ offline: 'no' })).rejects.toThrow('--offline "no" must be true or false');
  });
});
