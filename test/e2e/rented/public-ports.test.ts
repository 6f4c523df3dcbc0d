// @module-tag ci
/** What a visitor from the internet can reach on rented machines (design 0136). Each test continues from those before. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Service } from '../../../api/kinds/resources.ts';
import type { Diagnosis } from '../../../cluster/doctor/commands.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { World } from '../../kit/world/world.ts';
import { joinCommandIn, killComponent, publishWebImage, rentedPrerequisites } from './rented-cluster.ts';

/** Returns a command that answers HTTP requests with the text. */
const serve = (text: string, port: number | string): string =>
  `mkdir -p /tmp/${text}; echo ${text} >/tmp/${text}/index.html; busybox httpd -f -h /tmp/${text} -p ${port}`;

function job(
  name: string,
  script: string,
  { ports = [] as object[], hostNetwork = true, namespace = 'default' },
) {
  const containers = [{ name: 'main', command: ['sh', '-c', script], ports }];
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name, namespace },
    spec: {
      type: 'PerNode',
      template: { spec: { hostNetwork, terminationGracePeriodSeconds: 0, containers } },
    },
  };
}

function balancer(name: string, { port, job, targetPort = 80, namespace = 'default', ...more }: Balanced) {
  const spec = {
    type: 'LoadBalancer',
    selector: { 'gantry.dev/job': job },
    ports: [{ port, targetPort }],
    ...more,
  };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name, namespace }, spec };
}

interface Balanced {
  port: number;
  job: string;
  targetPort?: number;
  namespace?: string;
  loadBalancerSourceRanges?: string[];
}

const composeFile = `services:
  shop:
    image: busybox:1
    command: [sh, -c, '${serve('shop', 80)}']
    stop_grace_period: 0s
    ports: ['8080:80']
`;

describe('rented machines', needs(...rentedPrerequisites), () => {
  let world: World;
  let server: Machine;
  let open: Machine;
  let nat: Machine;
  let visitor: Machine;
  let nodes: Machine[];

  const apply = (...items: object[]): Promise<string> =>
    server.root.sh('gantry apply -f -', { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  const read = async <T>(object: string): Promise<T> =>
    JSON.parse(await server.root.sh(`kubectl get ${object} -o json`));
  const addressesOf = async (object: string): Promise<string[]> =>
    ((await read<Service>(object)).status.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip).sort();
  const pendingOf = async (service: string): Promise<string | undefined> =>
    (await read<Service>(`service ${service}`)).status.conditions?.find(({ type }) =>
      type.endsWith('Pending'),
    )?.message;
  const publicAddresses = (machines = nodes): string[] =>
    machines.map(({ publicAddress }) => publicAddress).sort();
  const ask = async (address: string, port: number, from = visitor): Promise<string> =>
    (await from.user.try(`curl -s -m 3 http://${address}:${port}/`)).stdout;
  const answersEverywhere = (port: number, text: string): Promise<void> =>
    eventuallyPasses(async () => {
      for (const { publicAddress } of nodes) expect(await ask(publicAddress, port)).toBe(text);
    });
  const listeningOn = async ({ root }: Machine): Promise<number[]> => {
    const ports = (await root.sh("ss -Hltn | awk '{print $4}' | sed 's/.*://'")).split('\n').map(Number);
    return [...new Set(ports)].sort((left, right) => left - right);
  };
  /** Tries, from outside, every TCP port on which anything listens in the machine. */
  const publicPortsOf = async (machine: Machine): Promise<number[]> => {
    const ports = (await listeningOn(machine)).join(' ');
    const script = `for port in ${ports}; do socat -u /dev/null TCP:${machine.publicAddress}:$port,connect-timeout=3 && echo $port; done; true`;
    return (await visitor.user.sh(script)).split('\n').filter(Boolean).map(Number);
  };
  const privateAddressOf = ({ publicAddress }: Machine): string => `10.0.${publicAddress.split('.')[3]}.10`;

  beforeAll(async () => {
    world = await World.create();
    await publishWebImage(world);
    server = await world.add('ports-dual', 'dual');
    open = await world.add('ports-public', 'public');
    nat = await world.add('ports-nat', 'nat');
    visitor = await world.add('ports-visitor', 'home');
    nodes = [server, open, nat];
    // These stand for sshd and another program of the machine.
    for (const { root } of nodes) await root.background(`${serve('sshd', 22)} & ${serve('host', 7000)}`);
    const join = joinCommandIn(await server.root.sh('gantry server'));
    await Promise.all([open.root.sh(join), nat.root.sh(`${join} --external-address ${nat.publicAddress}`)]);
  }, 240_000);
  afterAll(() => world.remove());

  it("serves Compose's ports and node ports on every address of the nodes", async () => {
    await server.root.write({ 'shop/compose.yaml': composeFile });
    expect(await server.root.sh('cd shop; gantry apply -f compose.yaml --wait')).toMatch(
      /shop +http:\/\/203\.0\.113\.\d+:8080$/m,
    );
    await answersEverywhere(8080, 'shop');
    expect(await ask(privateAddressOf(server), 8080, nat)).toBe('shop');
    await eventuallyPasses(async () =>
      expect(await addressesOf('service shop-published')).toEqual(publicAddresses()),
    );
    const { spec } = await read<Service>('service shop-published');
    await answersEverywhere(spec.ports![0]!.nodePort!, 'shop');
  });

  it("closes the ports of Gantry and of tasks, but not a fixed hostPort or the machine's own", async () => {
    await apply(
      job('inner', `${serve('inner', 9200)} & ${serve('undeclared', 9201)} & ${serve('fixed', 9300)}`, {
        ports: [{ containerPort: 9200 }, { containerPort: 9300, hostPort: 9300 }],
      }),
      job('greedy', 'sleep 1000', { ports: [{ containerPort: 22 }] }),
    );
    await answersEverywhere(9300, 'fixed');
    for (const { publicAddress } of nodes) expect(await ask(publicAddress, 9200)).toBe('');
    await eventuallyPasses(async () =>
      expect(await Promise.all(nodes.map(publicPortsOf))).toEqual([
        [22, 6443, 7000, 9300],
        [22, 7000, 9300],
        [22, 7000, 9300],
      ]),
    );
    expect(await listeningOn(server)).toEqual(expect.arrayContaining([53, 2379, 2380, 9200, 9201, 10250]));
    expect(await ask(privateAddressOf(server), 9200, nat)).toBe('inner');
  });

  it('says why a load balancer cannot have a port, and publishes the port of its own task', async () => {
    await server.root.sh('kubectl create namespace other');
    const foreign = { job: 'none', namespace: 'other' };
    await apply(
      ...[22, 7000, 8080, 9200].map((port) => balancer(`p${port}`, { ...foreign, port })),
      balancer('inner', { job: 'inner', port: 9200, targetPort: 9200 }),
    );
    await eventuallyPasses(async () => {
      expect(await pendingOf('p7000 -n other')).toContain(
        'port 7000/TCP is used by a program outside Gantry',
      );
    });
    expect(await pendingOf('p22 -n other')).toContain('reserved for SSH');
    expect(await pendingOf('p8080 -n other')).toContain('used by a Service of another namespace');
    expect(await pendingOf('p9200 -n other')).toContain('of another namespace');
    await answersEverywhere(9200, 'inner');
    await answersEverywhere(7000, 'host');
  });

  it('lists what is public in gantry doctor', async () => {
    const { host, cluster }: Diagnosis = JSON.parse((await server.root.try('gantry doctor -o json')).stdout);
    const found = [...host!, ...cluster!].filter(({ check }) => check === 'public');
    expect(found.filter(({ status }) => status !== 'ok')).toEqual([]);
    expect(found.map(({ message }) => message)).toEqual(
      expect.arrayContaining([
        expect.stringContaining('etcd accepts connections only from'),
        'TCP/6443: the API server, on the servers',
        'TCP/8080: LoadBalancer Service default/shop-published',
        expect.stringMatching(/^TCP\/9300: hostPort of job default\/inner, on /),
      ]),
    );
  });

  describe('over time', { tags: ['release'] }, () => {
    it('gives a port to a program of the machine that starts later, but not to a task', async () => {
      await apply(
        job('thief', serve('thief', 8080), { namespace: 'other' }),
        job('declared', 'sleep 1000', { namespace: 'other', ports: [{ containerPort: 8080 }] }),
      );
      for (const machine of nodes)
        await eventuallyPasses(async () => expect(await listeningOn(machine)).toContain(8080));
      await eventuallyPasses(async () =>
        expect(await server.root.sh('gantry get tasks -n other -o json')).toContain(
          'port 8080/TCP of the nodes is used by a LoadBalancer Service of another namespace',
        ),
      );
      await apply(balancer('late', { job: 'shop', port: 8081 }));
      await answersEverywhere(8081, 'shop');
      await open.root.background(serve('late', 8081));
      await eventuallyPasses(async () =>
        expect(await addressesOf('service late')).toEqual(publicAddresses([server, nat])),
      );
      expect(await ask(open.publicAddress, 8081)).toBe('late');
      for (const { publicAddress } of nodes) expect(await ask(publicAddress, 8080)).toBe('shop');
      await server.root.sh('gantry delete job thief declared -n other');
    });

    it('tells the user of Compose that a port is taken, and prints the public node port instead', async () => {
      const file = composeFile.replace('shop:', 'blog:').replace('8080:', '22:');
      await server.root.write({ 'blog/compose.yaml': file });
      const output = await server.root.sh('cd blog; gantry apply -f compose.yaml --wait');
      expect(output).toMatch(
        /blog +http:\/\/203\.0\.113\.\d+:3\d{4} +\(port 22 is not published: .*reserved for SSH/,
      );
    });

    it('closes etcd on a server without an agent, behind NAT that it does not know of', async () => {
      const alone = await world.add('ports-alone', 'nat');
      await alone.root.sh('gantry server --no-agent');
      expect(await publicPortsOf(alone)).toEqual([6443]);
      await alone.root.sh('gantry server --agent');
      expect(await publicPortsOf(alone)).toEqual([6443]);
      await alone.root.sh('gantry server --trusted-networks all');
      await eventuallyPasses(async () =>
        expect(await publicPortsOf(alone)).toEqual([53, 2379, 2380, 6443, 10250]),
      );
      await alone.root.sh('gantry leave --force --timeout 1s');
    });

    it('applies source ranges to a load balancer and to its node port', async () => {
      const loadBalancerSourceRanges = [`${visitor.publicAddress}/32`];
      await apply(balancer('office', { job: 'shop', port: 8082, loadBalancerSourceRanges }));
      const { spec } = await read<Service>('service office');
      for (const port of [8082, spec.ports![0]!.nodePort!]) {
        await answersEverywhere(port, 'shop');
        expect(await ask(server.publicAddress, port, world.servers.machine)).toBe('');
      }
    });

    it('closes the dynamic host port of a task that has its own address', async () => {
      await apply(
        job('dynamic', serve('dynamic', 80), {
          hostNetwork: false,
          ports: [{ containerPort: 80, hostPort: 0 }],
        }),
      );
      const port = await eventually('the task has a port', async () => {
        const path = `{.items[?(@.spec.nodeName=="${server.name}")].spec.containers[0].ports[0].hostPort}`;
        return (
          Number(await server.root.sh(`gantry get tasks -l gantry.dev/job=dynamic -o jsonpath='${path}'`)) ||
          false
        );
      });
      await eventuallyPasses(async () =>
        expect(await ask(privateAddressOf(server), port, nat)).toBe('dynamic'),
      );
      expect(await ask(server.publicAddress, port)).toBe('');
    });

    it('gives an Ingress and a Gateway the public addresses', async () => {
      await server.root.sh('gantry expose service/shop-published --host shop.example');
      const metadata = { name: 'door', namespace: 'default' };
      const apiVersion = 'gateway.networking.k8s.io/v1';
      const listeners = [{ name: 'http', protocol: 'HTTP', port: 8090 }];
      const rules = [{ backendRefs: [{ name: 'shop-published', port: 8080 }] }];
      await apply(
        { apiVersion, kind: 'Gateway', metadata, spec: { gatewayClassName: 'gantry', listeners } },
        { apiVersion, kind: 'HTTPRoute', metadata, spec: { parentRefs: [{ name: 'door' }], rules } },
      );
      await eventuallyPasses(async () =>
        expect(await addressesOf('ingress shop-published')).toEqual(publicAddresses()),
      );
      expect(await visitor.user.sh(`curl -s -m 5 -H Host:shop.example ${nat.publicAddress}`)).toBe('shop');
      expect(await publicPortsOf(nat)).toEqual([22, 80, 443, 7000, 9200, 9300]);
      await apply(balancer('p80', { job: 'none', namespace: 'other', port: 80 }));
      await eventuallyPasses(async () =>
        expect(await pendingOf('p80 -n other')).toContain('the Ingress proxy'),
      );
      await eventuallyPasses(async () => {
        const address = await server.root.sh(
          "kubectl get gateway door -o jsonpath='{.status.addresses[0].value}'",
        );
        expect(publicAddresses()).toContain(address);
        expect(await ask(address, 8090)).toBe('shop');
      });
    });

    it('keeps the rules while the agent is killed, and restores them after a flush', async () => {
      await server.root.sh('gantry delete service inner');
      await eventuallyPasses(async () => expect(await ask(open.publicAddress, 9200)).toBe(''));
      const agentPid = async (): Promise<number> =>
        JSON.parse(await open.root.sh('cat /run/gantry/parts.json')).parts[`node-${open.name}`].pid;
      const killed = await agentPid();
      await open.root.sh(killComponent(`node-${open.name}`));
      const answers = new Set<string>();
      await eventually('a new agent serves', async () => {
        for (const port of [8080, 9200, 9201]) answers.add(`${port} ${await ask(open.publicAddress, port)}`);
        return (await agentPid()) !== killed && (await listeningOn(open)).includes(10250);
      });
      expect([...answers]).toEqual(['8080 shop', '9200 ', '9201 ']);
      await server.root.sh(
        'nft delete table inet gantry-etcd-ports; nft delete table inet gantry-node-ports',
      );
      await eventuallyPasses(async () => {
        expect(await publicPortsOf(server)).toEqual([22, 80, 443, 6443, 7000, 9300]);
        expect(await server.root.sh('nft list tables')).toContain('gantry-etcd-ports');
      });
    });

    it('opens the ports to the networks that an administrator trusts, and removes the rules on leaving', async () => {
      await open.root.sh(`gantry join --trusted-networks private,${visitor.publicAddress}`);
      await eventuallyPasses(async () => expect(await ask(open.publicAddress, 9200)).toBe('inner'));
      expect(await ask(open.publicAddress, 9200, world.servers.machine)).toBe('');
      await open.root.sh('gantry join --trusted-networks all');
      await eventuallyPasses(async () =>
        expect(await ask(open.publicAddress, 9200, world.servers.machine)).toBe('inner'),
      );
      expect((await server.root.try('gantry doctor')).stdout).toContain(
        `node ${open.name}: Gantry closes no port`,
      );
      await server.root.sh('gantry leave --force --timeout 1s');
      expect(await server.root.sh('nft list tables')).not.toContain('gantry');
    });
  });
});
