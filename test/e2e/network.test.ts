// @module-tag ci
/** Tests DNS names, addresses and task networks on a real two-node cluster. */
import { readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { streamEncode } from 'dns-packet';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { EndpointSlice, Ingress, Node, Probe, Service, Task } from '../../api/kinds/resources.ts';
import { isDynamicHostPort } from '../../api/kinds/tasks/task-request.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { ensureNamespace, namespacePath, removeNamespace } from '../../cluster/local/network.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { hostAndPort, urlHost } from '../../lib/ip-address.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { commandInProcess } from './command-in-process.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('network');

beforeAll(async () => {
  const flags = ['--nodes', '2', '--agent-flag', 'task-cidr=auto'];
  await cluster.up(...flags, '-f', 'manifests/11-service-names.yaml');
});
afterAll(async () => {
  await cluster.remove();
  expect(cluster.traces()).toEqual([]);
});

/** Runs `gantry` without the cost of a process. These tests are not about the command itself. */
const gantry = (...args: string[]) =>
  commandInProcess(args, { env: cluster.environment, timeoutMs: 240_000 });

const inVisitor = (...command: string[]) => inTask('visitor-0-0', ...command);

/** Runs a command in the task and returns its standard output, ignoring the exit code. */
async function inTask(task: string, ...command: string[]): Promise<string> {
  return (await gantry('exec', task, '--', ...command)).stdout;
}

async function tasksOf(job: string): Promise<Task[]> {
  return (await cluster.json<{ items: Task[] }>('get', 'tasks', '-l', `gantry.dev/job=${job}`)).items;
}

/** Runs a command in the network namespace of a node. */
function onNode(index: number, command: string, ...args: string[]) {
  const namespace = cluster.record.nodes[index]?.networkNamespace ?? '';
  return execa('nsenter', [`--net=${namespacePath(namespace)}`, command, ...args], { reject: false });
}

async function apply(...objects: object[]): Promise<void> {
  const file = join(cluster.directory, '..', 'objects.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }));
  await cluster.succeed('apply', '-f', file);
}

it("a node's network namespace can be recreated while the kernel still holds the old one", async () => {
  const { bridge } = cluster.record;
  const [namespace, address] = [`gantry-test-again-${process.pid}`, `${bridge?.subnet}.250`];
  await ensureNamespace(namespace, [address], bridge!);
  // A process inside a network namespace keeps it alive after its name is removed.
  const inside = execa('nsenter', [`--net=${namespacePath(namespace)}`, 'sleep', '60'], { reject: false });
  try {
    await eventuallyPasses(() => {
      const network = (pid: number | undefined) => readlinkSync(`/proc/${pid}/ns/net`);
      expect(network(inside.pid)).not.toBe(network(process.pid));
    });
    await removeNamespace(namespace);
    await ensureNamespace(namespace, [address], bridge!);
  } finally {
    inside.kill();
    await inside;
    await removeNamespace(namespace);
  }
});

it("a bridge keeps its MAC address when a node is added, and is removed although /sys is the host's", async () => {
  const script = `import { execSync } from 'node:child_process';
    import { ensureBridge, removeBridge } from './cluster/local/network.ts';
    const bridge = { device: 'gtry-test', subnet: '192.0.2', address: '192.0.2.1' };
    const addNode = () => execSync('ip link add node1 master gtry-test type veth');
    for (const step of [ensureBridge, addNode, ensureBridge, removeBridge]) {
      await step(bridge);
      execSync('ip -json link', { stdio: 'inherit' });
    }`;
  const node = [process.execPath, '--input-type=module', '--eval', script];
  const { stdout } = await execa('unshare', ['--net', ...node], { lines: true });
  const [first, ...later] = stdout.map((line) => {
    const links: { ifname: string; address: string }[] = JSON.parse(line);
    return links.find(({ ifname }) => ifname === 'gtry-test')?.address;
  });
  expect(first).toBeDefined();
  expect(later).toEqual([first, first, undefined]);
});

describe('a service', () => {
  it('is reachable by name from a task with its own network, on any node', async () => {
    await eventually(
      'the Service responds',
      async () => (await inVisitor('wget', '-q', '-O', '-', 'http://shop/')) !== '',
    );
    const seen = new Set<string>();
    await eventuallyPasses(async () => {
      seen.add((await inVisitor('wget', '-q', '-O', '-', 'http://shop/')).trim());
      expect([...seen].sort()).toEqual(['shop-0-0', 'shop-1-0']);
    });
    for (const name of ['shop.default', 'shop.default.svc.cluster.local', 'shop.default.svc.network'])
      expect(await inVisitor('wget', '-q', '-O', '-', `http://${name}/`)).toMatch(/^shop-\d-0/);
  });

  it('is reachable at its cluster IP from the host, and an unassigned cluster IP refuses connections', async () => {
    const { spec } = await cluster.json<Service>('get', 'service', 'shop');
    // Check the local route first: without it, the request would leave this machine.
    expect((await execa('ip', ['route', 'get', spec.clusterIP ?? ''])).stdout).toContain('dev gtry-');
    expect(await (await fetch(`http://${spec.clusterIP}/`)).text()).toMatch(/^shop-\d-0/);
    const { items } = await cluster.json<{ items: Service[] }>('get', 'services', '-A');
    const taken = items.map((each) => each.spec.clusterIP);
    const free = Array.from({ length: 9 }, (_, last) => spec.clusterIP?.replace(/\d+$/, `${last + 1}`));
    const nobody = free.find((address) => !taken.includes(address));
    await expect(fetch(`http://${nobody}/`)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
  });

  it('is reachable from the host at its load balancer address, which exposes no other node ports', async () => {
    const address = await eventuallyPasses(async () => {
      const { status } = await cluster.json<Service>('get', 'service', 'shop');
      expect(status.loadBalancer?.ingress).toMatchObject([{ ipMode: 'VIP' }]);
      return status.loadBalancer?.ingress?.[0]?.ip;
    });
    const ask = (port: number) => fetch(`http://${address}:${port}/`, { signal: AbortSignal.timeout(3_000) });
    await eventuallyPasses(async () => expect(await (await ask(80)).text()).toMatch(/^shop-\d-0/));
    // The agent listens on this port at the node's own address.
    await expect(ask(10_250)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
  });

  it('shares a load balancer address with another Service that has other ports', async () => {
    const ports = [81, 82];
    const annotations = { 'metallb.universe.tf/allow-shared-ip': 'shop' };
    await apply(
      ...ports.map((port) => ({
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name: `port-${port}`, annotations },
        spec: { type: 'LoadBalancer', selector: { app: 'shop' }, ports: [{ port, targetPort: 'http' }] },
      })),
    );
    await eventuallyPasses(async () => {
      const { status } = await cluster.json<Service>('get', 'service', 'port-81');
      const address = status.loadBalancer?.ingress?.[0]?.ip;
      expect(address).toBeDefined();
      for (const port of ports) {
        const response = await fetch(`http://${address}:${port}/`, { signal: AbortSignal.timeout(3_000) });
        expect(await response.text()).toMatch(/^shop-\d-0/);
      }
    });
    await cluster.succeed('delete', 'services', 'port-81', 'port-82');
  });

  it('is reachable at an external IP routed to any node, and get services shows that IP', async () => {
    const address = '192.0.2.10';
    const { spec } = await cluster.json<Service>('get', 'service', 'shop');
    const front = {
      selector: spec.selector,
      externalIPs: [address],
      ports: [{ port: 8000, targetPort: 'http' }],
    };
    await apply({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'front' }, spec: front });
    expect((await cluster.succeed('get', 'service', 'front')).stdout).toMatch(/ 192\.0\.2\.10 +8000\/TCP/);
    const { bridge, nodes } = cluster.record;
    const stranger = `gantry-test-stranger-${process.pid}`;
    await ensureNamespace(stranger, [`${bridge?.subnet}.251`], bridge!);
    const run = (...command: string[]) =>
      execa('nsenter', [`--net=${namespacePath(stranger)}`, ...command], { reject: false });
    try {
      for (const node of nodes) {
        expect((await run('ip', 'route', 'replace', address, 'via', node.address)).stderr).toBe('');
        await eventuallyPasses(async () => {
          const { stdout } = await run('curl', '-sS', '-m', '3', `http://${address}:8000/`);
          expect(stdout).toMatch(/^shop-\d-0/);
        });
      }
    } finally {
      await removeNamespace(stranger);
    }
    await cluster.succeed('delete', 'service', 'front');
  });

  it('publishes the allocated ports of its tasks in SRV records and environment variables', async () => {
    const tasks = await tasksOf('shop');
    const ports = tasks.map(({ spec }) => spec.containers[0]?.ports?.[0]?.hostPort ?? 0);
    expect(ports.every(isDynamicHostPort)).toBe(true);
    const records = await inVisitor('nslookup', '-type=srv', '_http._tcp.shop.default.task.network');
    for (const port of ports) expect(records).toContain(` ${port} `);
    const { spec } = await cluster.json<Service>('get', 'service', 'shop');
    const environment = await inTask('shop-0-0', 'env');
    expect(environment).toContain(`PORT_HTTP=${ports[0]}`);
    expect(await inVisitor('env')).toContain(`SHOP_SERVICE_HOST=${spec.clusterIP}`);
  });

  it('is described with its endpoints, and supports port-forward', async () => {
    expect((await cluster.succeed('describe', 'service', 'shop')).stdout).toMatch(
      /Ports: +http 80\/TCP -> http[\s\S]*Endpoints:[\s\S]*shop-0-0 +10\.\S+:2\d{4} +n\d +ready/,
    );
    const forward = execa('./gantry', ['port-forward', 'svc/shop', ':80'], {
      env: cluster.environment,
      reject: false,
    });
    try {
      const local = await new Promise<string>((resolve) => {
        forward.stdout.on('data', (text) => resolve(/127\.0\.0\.1:(\d+)/.exec(String(text))?.[1] ?? ''));
      });
      expect(await (await fetch(`http://127.0.0.1:${local}/`)).text()).toMatch(/^shop-\d-0/);
    } finally {
      forward.kill('SIGINT');
      await forward;
    }
  });

  it('drops terminated tasks within seconds, and refuses connections when it has none', async () => {
    await cluster.succeed('scale', 'job/shop', '--replicas=0');
    await eventuallyPasses(async () => {
      const { items } = await cluster.json<{ items: EndpointSlice[] }>('get', 'endpointslices');
      const slices = items.filter(({ metadata }) => metadata.name.startsWith('shop-'));
      expect(slices.flatMap(({ endpoints }) => endpoints ?? [])).toEqual([]);
    });
    await eventuallyPasses(async () => {
      const { stderr } = await cluster.gantry([
        'exec',
        'visitor-0-0',
        '--',
        'wget',
        '-O',
        '-',
        'http://shop/',
      ]);
      expect(stderr).toContain('Connection refused');
    });
    await cluster.succeed('scale', 'job/shop', '--replicas=2');
    await cluster.succeed('wait', 'job/shop', '--for=jsonpath={.status.readyReplicas}=2', '--timeout=180s');
  });
});

describe('the kubernetes Service', () => {
  it('routes tasks on either network to the API server, whose certificate covers its names and address', async () => {
    const { spec } = await cluster.json<Service>('get', 'service', 'kubernetes');
    const hosts = [
      'kubernetes',
      'kubernetes.default',
      'kubernetes.default.svc',
      spec.clusterIP,
      'kubernetes.default.svc.cluster.local',
      'kubernetes.default.svc.network',
    ];
    const ask = `cd /var/run/secrets/kubernetes.io/serviceaccount; for host in ${hosts.join(' ')}; do
      curl -sS --cacert ca.crt -o /dev/null -w "$host %{http_code}\\n" https://$host/version
    done`;
    for (const [name, hostNetwork] of [
      ['asks-on-node', true],
      ['asks-on-own', false],
    ] as const) {
      const containers = [{ name: 'main', command: ['sleep', '600'] }];
      await apply({
        apiVersion: 'gantry.dev/v1',
        kind: 'Task',
        metadata: { name },
        spec: { serviceAccountName: 'default', hostNetwork, terminationGracePeriodSeconds: 0, containers },
      });
      await cluster.succeed('wait', `task/${name}`, '--for=condition=Ready', '--timeout=180s');
      const answers = (await inTask(name, 'sh', '-c', ask)).trim().split('\n');
      expect(answers).toEqual(hosts.map((host) => `${host} 200`));
      await cluster.succeed('delete', `task/${name}`, '--timeout=180s');
    }
  });
});

describe('name resolution inside a task', () => {
  const spec = (hostNetwork: boolean, image: object) => ({
    hostNetwork,
    hostname: 'me',
    subdomain: 'us',
    hostAliases: [{ ip: '192.0.2.7', hostnames: ['nas', 'nas.example'] }],
    dnsConfig: { searches: ['extra.example'], options: [{ name: 'ndots', value: '3' }] },
    enableServiceLinks: false,
    terminationGracePeriodSeconds: 0,
    containers: [{ name: 'main', command: ['sleep', '600'], ...image }],
  });
  const task = (name: string, hostNetwork: boolean, image: object) => ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name, labels: { app: 'us' } },
    spec: spec(hostNetwork, image),
  });

  it('covers its host name, aliases and subdomain, on either network, with and without an image', async () => {
    const headless = { clusterIP: 'None', selector: { app: 'us' }, ports: [{ port: 80 }] };
    await apply(
      { apiVersion: 'v1', kind: 'Service', metadata: { name: 'us' }, spec: headless },
      task('of-node', true, {}),
      task('of-own', false, { image: 'busybox' }),
    );
    for (const name of ['of-node', 'of-own']) {
      await cluster.succeed('wait', `task/${name}`, '--for=condition=Ready', '--timeout=180s');
      const { status } = await cluster.json<Task>('get', 'task', name);
      const address = status.addresses?.[0] ?? status.hostIP;
      expect(await inTask(name, 'cat', '/etc/hostname')).toBe('me');
      const hosts = await inTask(name, 'cat', '/etc/hosts');
      expect(hosts).toContain(`${address}\tme.us.default.svc.cluster.local\tme\tme.us.default.svc.network\n`);
      expect(await inTask(name, 'hostname', '-f')).toBe('me.us.default.svc.cluster.local');
      expect(hosts).toContain('192.0.2.7\tnas\tnas.example');
      expect(await inTask(name, 'cat', '/etc/resolv.conf')).toMatch(
        /^search default\.svc\.cluster\.local svc\.cluster\.local cluster\.local .*extra\.example\noptions timeout:1 attempts:5 ndots:3$/m,
      );
      expect(await inTask(name, 'env')).not.toContain('SHOP_SERVICE_HOST');
      expect(await inTask(name, 'sh', '-c', 'echo >> /etc/hosts || echo refused')).toContain('refused');
    }
    const { status } = await cluster.json<Task>('get', 'task', 'of-own');
    await eventuallyPasses(async () => {
      expect(await inTask('of-own', 'nslookup', 'me.us.default.svc.network')).toContain(
        status.addresses?.[0],
      );
    });
    await cluster.succeed('delete', 'tasks', 'of-node', 'of-own', '--timeout=180s');
  });
});

it('a task whose allocated port is in use is replaced by one with another port', async () => {
  const ports = [{ name: 'http', containerPort: 80, hostPort: 0 }];
  const command = ['sh', '-c', 'exec httpd -f -p "$PORT"'];
  const template = {
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: 'busybox', command, ports }],
    },
  };
  const job = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name: 'evicted' },
    spec: { type: 'Service', replicas: 1, template },
  };
  await apply(job);
  await cluster.succeed('wait', 'job/evicted', '--for=condition=Available', '--timeout=180s');
  const portOf = async () => (await tasksOf('evicted')).at(-1)?.spec.containers[0]?.ports?.[0]?.hostPort ?? 0;
  const first = await portOf();
  // Foreground deletion also waits for the task, which releases the port.
  await cluster.succeed('delete', 'job/evicted', '--cascade=foreground', '--timeout=180s');
  const squatters = [0, 1].map((node) => onNode(node, 'busybox', 'nc', '-l', '-p', String(first)));
  try {
    for (const node of [0, 1])
      await eventually(
        'the port is in use',
        async () => (await onNode(node, 'ss', '-Hltn', `sport = ${first}`)).stdout !== '',
      );
    await apply(job);
    await cluster.succeed('wait', 'job/evicted', '--for=condition=Available', '--timeout=180s');
    expect(await portOf()).not.toBe(first);
  } finally {
    for (const squatter of squatters) squatter.kill();
    await Promise.all(squatters);
    await cluster.succeed('delete', 'job/evicted', '--timeout=180s');
  }
});

describe('network policies', () => {
  /** Each pod listens on two ports. The last pod is in another namespace. */
  const pods: [name: string, node: string, namespace: string][] = [
    ['db', 'n1', 'default'],
    ['frontend', 'n1', 'default'],
    ['client', 'n2', 'default'],
    ['guest', 'n2', 'mine'],
  ];
  /** The addresses of each pod, one per IP family. */
  const addresses = new Map<string, readonly string[]>();
  const role = (name: string) => ({ podSelector: { matchLabels: { role: name } } });
  const mine = { namespaceSelector: { matchLabels: { project: 'myproject' } } };
  const from = (...peers: object[]) => ({ from: peers });

  beforeAll(async () => {
    const command = ['sh', '-c', 'httpd -p 81; exec httpd -f -p 80'];
    const ports = [{ name: 'http', containerPort: 80 }];
    await apply(
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'mine', labels: { project: 'myproject' } } },
      ...pods.map(([name, node, namespace]) => ({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, namespace, labels: { role: name } },
        spec: {
          nodeSelector: { 'kubernetes.io/hostname': node },
          terminationGracePeriodSeconds: 0,
          containers: [
            {
              name: 'main',
              image: 'busybox',
              command,
              ports,
              readinessProbe: { tcpSocket: { port: 81 }, periodSeconds: 1 },
            },
          ],
        },
      })),
    );
    for (const [name, , namespace] of pods) {
      await cluster.succeed(
        'wait',
        '-n',
        namespace,
        `pod/${name}`,
        '--for=condition=Ready',
        '--timeout=180s',
      );
      const { status } = await cluster.json<Task>('get', '-n', namespace, 'task', name);
      expect(status.addresses).toHaveLength(2);
      addresses.set(name, status.addresses ?? []);
    }
  });
  afterAll(async () => {
    await cluster.succeed('delete', 'pods', 'db', 'frontend', 'client', '--timeout=180s');
    await cluster.succeed('delete', 'namespace', 'mine', '--timeout=180s');
  });

  /** Returns the targets, such as `db:80`, that the pod can reach over both IP families. */
  async function reachedBy([name, , namespace]: (typeof pods)[number]): Promise<string[]> {
    const others = pods.filter(([other]) => other !== name);
    const tries = others.flatMap(([other]) =>
      (addresses.get(other) ?? []).flatMap((address) =>
        [80, 81].map((port) => `(nc -w 1 ${address} ${port} < /dev/null && echo ${other}:${port}) &`),
      ),
    );
    const script = `${tries.join(' ')} wait`;
    const { stdout } = await cluster.gantry(['exec', '-n', namespace, name, '--', 'sh', '-c', script]);
    const reached = stdout.split('\n').filter(Boolean).sort();
    // Mark a target that only one IP family reaches, so that it matches no expectation.
    const isBoth = (each: string): boolean => reached.filter((other) => other === each).length === 2;
    return [...new Set(reached.map((each) => (isBoth(each) ? each : `half ${each}`)))];
  }

  /** Returns the pods that can reach db and those that db can reach, in the form `frontend:80`. */
  async function aroundDb(): Promise<{ into: string[]; out: string[] }> {
    const [out = [], ...others] = await Promise.all(pods.map(reachedBy));
    const into = others.flatMap((reached, index) =>
      reached.flatMap((each) => (each.startsWith('db:') ? [each.replace('db', pods[index + 1]![0])] : [])),
    );
    return { into, out };
  }

  const both = (...names: string[]): string[] => names.flatMap((name) => [`${name}:80`, `${name}:81`]);
  const all = both('client', 'frontend', 'guest');

  it.each<[string, object[], { into: string[]; out: string[] }]>([
    [
      'allow ingress and egress only for the named peers and ports',
      [
        {
          ...role('db'),
          policyTypes: ['Ingress', 'Egress'],
          ingress: [{ ...from(mine, role('frontend')), ports: [{ port: 'http' }] }],
          egress: [{ to: [role('client')], ports: [{ port: 81 }] }],
        },
      ],
      { into: ['frontend:80', 'guest:80'], out: ['client:81'] },
    ],
    ['deny all', [{ podSelector: {}, policyTypes: ['Ingress', 'Egress'] }], { into: [], out: [] }],
    [
      'are additive, and support same-namespace peers and port ranges',
      [
        { podSelector: {} },
        { podSelector: {}, ingress: [from({ podSelector: {} })] },
        { ...role('db'), ingress: [{ ...from(mine), ports: [{ port: 81, endPort: 90 }] }] },
      ],
      { into: ['frontend:80', 'frontend:81', 'client:80', 'client:81', 'guest:81'], out: all },
    ],
  ])('%s', async (_what, specs, expected) => {
    const policies = specs.map((spec, index) => ({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: `p${index}` },
      spec,
    }));
    await apply(...policies);
    await eventuallyPasses(async () => expect(await aroundDb()).toEqual(expected));
    await cluster.succeed('delete', 'networkpolicies', '--all');
  });

  it('that allow only kube-dns let pods query it over UDP and TCP, as the host network can', async () => {
    const to = [
      {
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } },
        podSelector: { matchLabels: { 'k8s-app': 'kube-dns' } },
      },
    ];
    await apply({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'only-dns' },
      spec: { podSelector: {}, policyTypes: ['Egress'], egress: [{ to }] },
    });
    await eventuallyPasses(async () => expect(await reachedBy(pods[0]!)).toEqual([]));
    const { clusterIP = '' } = (await cluster.json<Service>('get', '-n', 'kube-system', 'svc', 'kube-dns'))
      .spec;
    const name = 'kube-dns.kube-system.svc.cluster.local';
    const query = streamEncode({ type: 'query', id: 1, questions: [{ type: 'A', name }] });
    const octal = [...query].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
    const overTcp = `(printf '${octal}'; sleep 1) | nc -w 5 ${clusterIP} 53 | tail -c 4 | od -An -tu1`;
    // The second task is on the host network.
    for (const task of ['db', (await tasksOf('shop'))[0]?.metadata.name ?? ''])
      await eventuallyPasses(async () => {
        expect(await inTask(task, 'nslookup', '-type=a', name, name)).toContain(
          `${name}\nAddress: ${clusterIP}`,
        );
        expect((await inTask(task, 'sh', '-c', overTcp)).trim().split(/ +/).join('.')).toBe(clusterIP);
      });
    await cluster.succeed('delete', 'networkpolicies', '--all');
  });

  it('stay enforced across an agent restart, and do not block probes', async () => {
    const spec = { podSelector: {}, policyTypes: ['Ingress'] };
    await apply({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'closed' },
      spec,
    });
    const closed = { into: [], out: both('guest') };
    await eventuallyPasses(async () => expect(await aroundDb()).toEqual(closed));
    const agent = cluster.parts.parts['node-n1'];
    process.kill(agent!.pid, 'SIGKILL');
    const guest = pods[3]!;
    await eventuallyPasses(async () => {
      expect((await reachedBy(guest)).filter((each) => /db|frontend/.test(each))).toEqual([]);
      expect(cluster.parts.parts['node-n1']?.pid).not.toBe(agent?.pid);
    });
    await eventuallyPasses(async () => expect(await aroundDb()).toEqual(closed));
    const { status } = await cluster.json<Task>('get', 'task', 'db');
    expect(status.conditions?.find(({ type }) => type === 'Ready')?.status).toBe('True');
    await cluster.succeed('delete', 'networkpolicies', '--all');
    await eventuallyPasses(async () => expect((await aroundDb()).out).toEqual(all));
  });
});

it('a task with NET_RAW cannot bypass a policy by spoofing an allowed source address', async () => {
  const task = (name: string, node: string, command: string[]) => ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name, labels: { role: name } },
    spec: {
      hostNetwork: false,
      nodeSelector: { 'kubernetes.io/hostname': node },
      terminationGracePeriodSeconds: 0,
      containers: [{ name: 'main', command }],
    },
  });
  const idle = ['sleep', 'infinity'];
  const names = ['ear', 'friend', 'near-forger', 'far-forger'];
  await apply(
    task('ear', 'n1', ['socat', '-u', 'UDP-RECVFROM:90,fork', 'STDOUT']),
    task('friend', 'n1', idle),
    task('near-forger', 'n1', idle),
    task('far-forger', 'n2', idle),
  );
  await cluster.succeed('wait', 'tasks', ...names, '--for=condition=Ready', '--timeout=180s');
  const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
  const addressOf = (name: string): string =>
    items.find(({ metadata }) => metadata.name === name)?.status.addresses?.[0] ?? '';
  const script = `my ($from, $to, $words) = (inet_aton($ARGV[0]), inet_aton($ARGV[1]), "$ARGV[2]\\n");
    socket(my $raw, AF_INET, SOCK_RAW, 255) or die "no raw socket: $!";
    my $datagram = pack("n4", 90, 90, 8 + length $words, 0) . $words;
    send($raw, pack("CCnnnCCna4a4", 69, 0, 0, 0, 0, 64, 17, 0, $from, $to) . $datagram, 0, sockaddr_in(0, $to)) or die $!;`;
  const say = async (from: string, words: string, as = from): Promise<void> => {
    const command = ['perl', '-MSocket', '-e', script, addressOf(as), addressOf('ear'), words];
    expect(await gantry('exec', from, '--', ...command)).toMatchObject({ exitCode: 0 });
  };
  const heard = async (): Promise<string[]> =>
    (await cluster.succeed('logs', 'ear')).stdout.trim().split('\n');
  const forgers = ['near-forger', 'far-forger'];
  for (const forger of forgers)
    await eventuallyPasses(async () => {
      await say(forger, `${forger} as itself`);
      expect(await heard()).toContain(`${forger} as itself`);
    });

  await apply({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'friends' },
    spec: {
      podSelector: { matchLabels: { role: 'ear' } },
      ingress: [{ from: [{ podSelector: { matchLabels: { role: 'friend' } } }] }],
    },
  });
  let turn = 0;
  await eventuallyPasses(async () => {
    turn++;
    for (const forger of forgers) await say(forger, `${turn}: ${forger}`);
    await say('friend', `${turn}: friend`);
    await eventuallyPasses(async () => expect(await heard()).toContain(`${turn}: friend`));
    expect((await heard()).filter((line) => line.startsWith(`${turn}:`))).toHaveLength(1);
  });
  for (const forger of forgers) await say(forger, `${forger} as friend`, 'friend');
  await say('friend', 'friend as itself');
  await eventuallyPasses(async () => expect(await heard()).toContain('friend as itself'));
  expect((await heard()).filter((line) => line.endsWith('as friend'))).toEqual([]);
  await cluster.succeed('delete', 'networkpolicy', 'friends');
  await cluster.succeed('delete', 'tasks', ...names, '--timeout=180s');
});

describe('a dual-stack service', () => {
  const who = 'mkdir /tmp/www && cd /tmp/www && echo $GANTRY_TASK_NAME >index.html && exec httpd -f -p 8080';
  const spec = {
    type: 'NodePort',
    ipFamilyPolicy: 'RequireDualStack',
    selector: { app: 'dual' },
    ports: [{ port: 80, targetPort: 8080 }],
  };
  const containers = [{ name: 'main', image: 'busybox', command: ['sh', '-c', who] }];
  const template = {
    metadata: { labels: { app: 'dual' } },
    spec: { hostNetwork: false, terminationGracePeriodSeconds: 0, containers },
  };

  beforeAll(async () => {
    await apply(
      { apiVersion: 'v1', kind: 'Service', metadata: { name: 'dual' }, spec },
      {
        apiVersion: 'gantry.dev/v1',
        kind: 'Job',
        metadata: { name: 'dual' },
        spec: { type: 'PerNode', template },
      },
    );
    await cluster.succeed('wait', 'job/dual', '--for=condition=Available', '--timeout=180s');
  });
  afterAll(async () => {
    await cluster.succeed('delete', 'service/dual', 'job/dual', '--timeout=180s');
  });

  /** Requests the URL from a task, or from the host, until both backends respond, and returns their names. */
  async function answers(url: string, task?: string): Promise<string[]> {
    const seen = new Set<string>();
    await eventuallyPasses(async () => {
      const { stdout } = await (task
        ? cluster.succeed('exec', task, '--', 'curl', '-gsS', '-m', '2', url)
        : execa('curl', ['-gsS', '-m', '2', url]));
      seen.add(stdout.trim());
      expect(seen.size).toBe(2);
    });
    return [...seen].sort();
  }

  it('is reachable at both cluster IPs, at its node ports and by name', async () => {
    const everybody = ['dual-0-0', 'dual-1-0'];
    const service = await cluster.json<Service>('get', 'service', 'dual');
    const { clusterIPs = [], ports: [port] = [] } = service.spec;
    expect(clusterIPs).toEqual([expect.stringContaining('.'), expect.stringContaining(':')]);
    const node = await cluster.json<Node>('get', 'node', 'n1');
    const internal = (node.status.addresses ?? []).filter(({ type }) => type === 'InternalIP');
    expect(internal).toHaveLength(2);
    const places = [
      ...clusterIPs.map((address) => hostAndPort(address, 80)),
      ...internal.map(({ address }) => hostAndPort(address, port?.nodePort ?? 0)),
    ];
    for (const place of places) expect(await answers(`http://${place}/`)).toEqual(everybody);
    await apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Task',
      metadata: { name: 'asks' },
      spec: {
        hostNetwork: false,
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'main', command: ['sleep', '600'] }],
      },
    });
    await cluster.succeed('wait', 'task/asks', '--for=condition=Ready', '--timeout=180s');
    for (const place of places) expect(await answers(`http://${place}/`, 'asks')).toEqual(everybody);
    const names = await inTask('asks', 'getent', 'ahostsv6', 'dual');
    expect(names).toContain(clusterIPs[1]);
    expect(await inTask('asks', 'getent', 'hosts', clusterIPs[1] ?? '')).toContain(
      'dual.default.svc.cluster.local',
    );
    // The task has only its assigned address, and none that the kernel autoconfigures.
    const { status } = await cluster.json<Task>('get', 'task', 'asks');
    const own = await inTask('asks', 'ip', '-6', '-o', 'address', 'show', 'dev', 'eth0');
    expect(own.match(/inet6 \S+/g)).toEqual([`inet6 ${status.addresses?.[1]}/64`]);
    await cluster.succeed('delete', 'task/asks', '--timeout=180s');
  });
});

describe('a task with its own network', () => {
  const web = (name: string, node: string, port: object) => ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name },
    spec: {
      type: 'Service',
      replicas: 1,
      template: {
        metadata: { labels: { app: 'own' } },
        spec: {
          hostNetwork: false,
          nodeSelector: { 'kubernetes.io/hostname': node },
          terminationGracePeriodSeconds: 0,
          containers: [
            {
              name: 'main',
              image: 'busybox',
              // A non-root user can bind port 80 in the task's own network namespace.
              securityContext: { runAsUser: 1000 },
              command: [
                'sh',
                '-c',
                'mkdir /tmp/www; hostname > /tmp/www/index.html; exec httpd -f -p 80 -h /tmp/www',
              ],
              ports: [{ name: 'http', containerPort: 80, ...port }],
              readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1, timeoutSeconds: 30 },
            },
          ],
        },
      },
    },
  });
  const own = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'own' },
    spec: { selector: { app: 'own' }, ports: [{ port: 80, targetPort: 'http' }] },
  };

  it('is reachable from the same and other nodes, and reaches itself through its service', async () => {
    await apply(own, web('near', 'n1', { hostPort: 9090 }), web('far', 'n2', {}));
    for (const job of ['near', 'far'])
      await cluster.succeed('wait', `job/${job}`, '--for=condition=Available', '--timeout=180s');
    const [near] = await tasksOf('near');
    const [far] = await tasksOf('far');
    const ranges = [near, far].map((task) => task?.status.addresses?.[0]?.replace(/\.\d+$/, '.0/24'));
    expect([...ranges].sort()).toEqual(['10.88.0.0/24', '10.88.1.0/24']);
    const { spec } = await cluster.json<Node>('get', 'node', 'n1');
    expect(spec.podCIDR).toBe(ranges[0]);
    // DNS records are updated shortly after a task changes, not immediately.
    for (const from of ['near-0-0', 'far-0-0'])
      for (const to of ['near', 'far'])
        await eventuallyPasses(async () => {
          const address = `http://0.${to}.default.task.network/`;
          expect(await inTask(from, 'wget', '-q', '-O', '-', address)).toBe(`${to}-0-0`);
        });
    await eventually(
      'the Service responds',
      async () => (await inTask('near-0-0', 'wget', '-q', '-O', '-', 'http://own/')) !== '',
    );
    const seen = new Set<string>();
    await eventuallyPasses(async () => {
      seen.add((await inTask('near-0-0', 'wget', '-q', '-O', '-', 'http://own/')).trim());
      expect([...seen].sort()).toEqual(['far-0-0', 'near-0-0']);
    });
  });

  it('sees the address of a client on its node behind a Service, and forwards its loopback ports', async () => {
    const script = `mkdir -p /tmp/www/cgi-bin; cd /tmp/www
      printf '#!/bin/sh\\necho "\\r"; echo $REMOTE_ADDR' >cgi-bin/who; chmod +x cgi-bin/who
      httpd -p 127.0.0.1:81; httpd -p $IP:82; exec httpd -f -p 80`;
    const main = {
      name: 'main',
      image: 'busybox',
      command: ['sh', '-c', script],
      env: [{ name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } }],
    };
    const metadata = { name: 'mirror', labels: { app: 'mirror' } };
    const nodeSelector = { 'kubernetes.io/hostname': 'n1' };
    const spec = { ipFamilyPolicy: 'RequireDualStack', selector: metadata.labels, ports: [{ port: 80 }] };
    await apply(
      { apiVersion: 'v1', kind: 'Service', metadata, spec },
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata,
        spec: { nodeSelector, terminationGracePeriodSeconds: 0, containers: [main] },
      },
    );
    const { clusterIPs = [] } = (await cluster.json<Service>('get', 'service', 'mirror')).spec;
    const { addresses = [] } = (await cluster.json<Task>('get', 'task', 'near-0-0')).status;
    const seenAs = async (client: string, service: string) =>
      (
        await inTask(client, 'timeout', '5', 'wget', '-qO-', `http://${urlHost(service)}/cgi-bin/who`)
      ).replace(/\[(::ffff:)?|]/g, '');
    expect(clusterIPs).toHaveLength(2);
    for (const [family, service] of clusterIPs.entries()) {
      await eventuallyPasses(async () => expect(await seenAs('near-0-0', service)).toBe(addresses[family]));
      expect(await seenAs('mirror', service)).toMatch(/[.:]1$/);
    }
    const clients: string[] = [];
    for (const port of [80, 81, 82]) {
      const forward = cluster.lines('port-forward', 'pod/mirror', `:${port}`);
      try {
        const [address] = /127\.0\.0\.1:\d+/.exec(await forward.next())!;
        clients.push(await (await fetch(`http://${address}/cgi-bin/who`)).text());
      } finally {
        await forward.end();
      }
    }
    expect(clients.map((client) => client.includes('127.0.0.1'))).toEqual([true, true, false]);
    expect(clients[2]).toMatch(/^10\.88\./);
    await cluster.succeed('delete', 'pod/mirror', 'service/mirror');
  });

  it('is reachable for a Probe by the name of its service', async () => {
    const spec = { http: { url: 'http://own/' }, periodSeconds: 5 };
    await apply({ apiVersion: 'gantry.dev/v1', kind: 'Probe', metadata: { name: 'own' }, spec });
    await eventuallyPasses(async () => {
      expect((await cluster.json<Probe>('get', 'probe', 'own')).status).toMatchObject({ state: 'Up' });
    });
    await cluster.succeed('delete', 'probe/own');
  });

  it("is reachable again after its node's link was briefly down", async () => {
    for (const state of ['down', 'up']) await onNode(1, 'ip', 'link', 'set', 'eth0', state);
    await eventuallyPasses(async () => {
      const address = 'http://0.far.default.task.network/';
      expect(await inTask('near-0-0', 'wget', '-q', '-O', '-', address)).toBe('far-0-0');
    });
  });

  it('has only a loopback interface when it is offline', async () => {
    const containers = [{ name: 'main', image: 'busybox', command: ['sleep', 'infinity'] }];
    await apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Task',
      metadata: { name: 'hermit' },
      spec: { hostNetwork: false, offline: true, terminationGracePeriodSeconds: 0, containers },
    });
    await eventuallyPasses(async () => {
      expect(await inTask('hermit', 'ls', '/proc/sys/net/ipv4/conf')).toBe('all\ndefault\nlo');
    });
    expect(await inTask('hermit', 'ip', 'route')).toBe('');
    await cluster.succeed('delete', 'task/hermit', '--timeout=180s');
  });

  it('is reachable at its hostPort on the node', async () => {
    const { stdout } = await onNode(
      1,
      'busybox',
      'wget',
      '-q',
      '-O',
      '-',
      `http://${cluster.record.nodes[0]?.address}:9090/`,
    );
    expect(stdout).toBe('near-0-0');
  });

  it('is reachable at a node port on every node, or only on its own node with externalTrafficPolicy Local', async () => {
    const port = { name: 'http', port: 80, targetPort: 'http', nodePort: 30_080 };
    const outside = {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'outside' },
      spec: { type: 'NodePort', selector: { 'gantry.dev/job': 'near' }, ports: [port] },
    };
    await apply(outside);
    const ask = async (index: number): Promise<string> => {
      const address = `http://${cluster.record.nodes[index]?.address}:30080/`;
      const answer = fetch(address, { signal: AbortSignal.timeout(3_000) });
      return answer.then(
        async (response) => (await response.text()).trim(),
        ({ cause }: Error) => String(cause),
      );
    };
    for (const index of [0, 1]) await eventuallyPasses(async () => expect(await ask(index)).toBe('near-0-0'));
    await apply({ ...outside, spec: { ...outside.spec, externalTrafficPolicy: 'Local' } });
    await eventuallyPasses(async () => expect(await ask(1)).toContain('ECONNREFUSED'));
    expect(await ask(0)).toBe('near-0-0');
    await cluster.succeed('delete', 'service/outside');
  });

  it('restarts in a new network if its network broke while the agent was down', {
    tags: ['release'],
  }, async () => {
    const agent = cluster.parts.parts['node-n2'];
    if (!agent) throw new Error('n2 has no agent');
    // Freeze the agent first: its successor starts immediately after the kill, and must find the links
    // already deleted.
    signal(agent, 'SIGSTOP');
    const { stdout } = await onNode(1, 'ip', '-brief', 'link');
    for (const [link] of stdout.matchAll(/veth\w+/g)) await onNode(1, 'ip', 'link', 'delete', link);
    signal(agent, 'SIGKILL');
    await eventuallyPasses(async () => {
      const [far] = await tasksOf('far');
      expect(far?.status.containerStatuses?.[0]?.restartCount).toBe(1);
      const address = 'http://far.default.task.network/';
      expect(await inTask('near-0-0', 'wget', '-q', '-O', '-', address)).toBe('far-0-0');
    });
    await eventuallyPasses(async () =>
      expect((await cluster.succeed('describe', 'task', 'far-0-0')).stdout).toContain('SandboxChanged'),
    );
  });

  it('keeps its network and DNS when its agent is killed, and leaves nothing behind', async () => {
    const command = [
      'sh',
      '-c',
      // The first loop does not wait for responses, so that queries arrive at every stage of the agent's start.
      `while sleep 0.1; do timeout 1 nslookup near.default.task.network & done >/dev/null 2>&1 &
      while sleep 0.05; do wget -q -O /dev/null http://near.default.task.network && echo ok || echo failed; done`,
    ];
    await apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Task',
      metadata: { name: 'asker' },
      spec: {
        hostNetwork: false,
        nodeSelector: { 'kubernetes.io/hostname': 'n1' },
        terminationGracePeriodSeconds: 0,
        // By default a lookup gives up after 10 s, and on a busy machine the agent can take longer to restart.
        dnsConfig: { options: [{ name: 'timeout', value: '5' }] },
        containers: [{ name: 'main', image: 'busybox', command }],
      },
    });
    const answers = async () => (await gantry('logs', 'asker')).stdout.split('\n');
    await eventuallyPasses(async () => expect(await answers()).toContain('ok'));
    // Simulate a crash after the hostPort rules were added but before the CNI result was saved. The rules
    // must not leak.
    const [near] = await tasksOf('near');
    const run = `${cluster.runDirectory}/${cluster.record.nodes[0]?.name}`;
    rmSync(`${run}/netns/${near?.metadata.uid}.json`);
    const agent = cluster.parts.parts['node-n1'];
    process.kill(agent!.pid, 'SIGKILL');
    await eventuallyPasses(async () => {
      expect(cluster.parts.parts['node-n1']?.pid).not.toBe(agent?.pid);
      expect(await inTask('near-0-0', 'wget', '-q', '-O', '-', 'http://near.default.task.network/')).toBe(
        'near-0-0',
      );
    });
    const before = (await answers()).length;
    await eventuallyPasses(async () => expect((await answers()).length).toBeGreaterThan(before));
    expect((await answers()).filter((line) => line !== 'ok')).toEqual([]);
    await cluster.succeed('delete', 'task/asker', '--timeout=180s');
    for (const job of ['near', 'far', 'visitor'])
      await cluster.succeed('delete', `job/${job}`, '--timeout=180s');
    for (const [index, { name }] of cluster.record.nodes.entries()) {
      const run = `${cluster.runDirectory}/${name}`;
      await eventuallyPasses(() => {
        expect(readdirSync(`${run}/netns`)).toEqual([]);
        const addresses = readdirSync(`${run}/cni/gantry`).filter((file) => /^\d/.test(file));
        expect(addresses).toEqual([]);
      });
      expect((await onNode(index, 'iptables-save', '-t', 'nat')).stdout).not.toMatch(
        /9090|near|10\.88\.\d+\.\d+\/32/,
      );
      expect((await onNode(index, 'ip', '-brief', 'link')).stdout).not.toContain('veth');
    }
  });
});

describe('an Ingress', () => {
  const host = 'fast.example';
  /**
   * A backend that stays fast on a busy machine, and exits immediately on SIGTERM without draining
   * connections.
   */
  const server = `printf 'defaults\\n mode http\\n timeout client 60s\\nfrontend web\\n bind :8080\\n http-request return status 200 content-type text/plain string "%s"\\n' "$GANTRY_TASK_NAME" > /tmp/cfg
exec haproxy -db -f /tmp/cfg`;
  const container = {
    name: 'main',
    command: ['sh', '-c', server],
    ports: [{ name: 'http', containerPort: 8080 }],
    readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1, timeoutSeconds: 10 },
  };
  const agent = new Agent({ keepAlive: true });

  const job = (update: object, annotations = {}) => {
    const template = { metadata: { annotations }, spec: { hostNetwork: false, containers: [container] } };
    const spec = { type: 'Service', replicas: 2, update, template };
    return { apiVersion: 'gantry.dev/v1', kind: 'Job', metadata: { name: 'fast' }, spec };
  };

  /** Returns the status and body of the response. The status is 0 if the request fails. */
  const ask = (address: string): Promise<[number, string]> =>
    new Promise((resolve) => {
      const asked = request({ host: address, headers: { host }, agent }, (response) => {
        const parts: Buffer[] = [];
        response.on('data', (part) => parts.push(part));
        response.on('end', () => resolve([response.statusCode ?? 0, Buffer.concat(parts).toString()]));
        response.on('error', ({ message }) => resolve([0, message]));
      });
      asked.on('error', ({ message }) => resolve([0, message])).end();
    });

  it('is served at its reported address, and loses no request while its tasks are replaced', async () => {
    await apply(job({}));
    await cluster.succeed('expose', 'job/fast', '--host', host);
    const address = await eventually('an address', async () => {
      const { status } = await cluster.json<Ingress>('get', 'ingress', 'fast');
      return status.loadBalancer?.ingress?.[0]?.ip;
    });
    for (const task of ['fast-0-0', 'fast-1-0'])
      await eventuallyPasses(async () => expect((await ask(address))[1]).toBe(task));
    await cluster.succeed('wait', 'job/fast', '--for=jsonpath={.status.readyReplicas}=2', '--timeout=180s');

    const answers: Promise<[number, string]>[] = [];
    let isOver = false;
    const update = cluster
      .succeed('rollout', 'restart', 'job/fast')
      .then(() => cluster.succeed('rollout', 'status', 'job/fast'))
      .finally(() => {
        isOver = true;
      });
    while (!isOver) {
      answers.push(ask(address));
      // About 200 requests per second.
      await sleep(systemClock, 5);
    }
    await update;
    const answered = await Promise.all(answers);
    agent.destroy();
    expect(answered.filter(([status]) => status !== 200)).toEqual([]);
    expect(answered.map(([, task]) => task)).toContain('fast-0-1');
  });

  it('is also served over IPv6, and shows that its backend is ready', async () => {
    const { status } = await cluster.json<Ingress>('get', 'ingress', 'fast');
    const address = status.loadBalancer?.ingress?.at(-1)?.ip ?? '';
    expect(address).toContain(`${cluster.record.bridge?.prefix}::`);
    await eventuallyPasses(async () => expect((await ask(address))[1]).toMatch(/^fast-\d-1$/));
    expect((await cluster.kubectl('get', 'ingress', 'fast')).stdout).toMatch(/ 80 +1\/1 /);
    agent.destroy();
  });

  it('sends canaries their share of the requests until the update is promoted', async () => {
    const { status } = await cluster.json<Ingress>('get', 'ingress', 'fast');
    const address = status.loadBalancer?.ingress?.[0]?.ip ?? '';
    await apply(job({ canary: 1, canaryTraffic: '5%' }, { version: 'next' }));
    const counts = async (count: number): Promise<Map<string, number>> => {
      const answered = new Map<string, number>();
      for (let sent = 0; sent < count; sent++) {
        const [, task] = await ask(address);
        answered.set(task, (answered.get(task) ?? 0) + 1);
      }
      return answered;
    };
    await eventuallyPasses(async () => expect([...(await counts(50)).keys()]).toContain('fast-0-2'));
    const tried = await counts(1000);
    expect([...tried.keys()].sort()).toEqual(['fast-0-2', 'fast-1-1']);
    expect(tried.get('fast-0-2')).toBeGreaterThanOrEqual(40);
    expect(tried.get('fast-0-2')).toBeLessThanOrEqual(60);
    await eventuallyPasses(async () => {
      const { stdout } = await cluster.succeed('describe', 'job', 'fast');
      expect(stdout).toContain('the canaries receive 5% of the traffic');
    });
    await cluster.succeed('rollout', 'promote', 'job/fast');
    await cluster.succeed('rollout', 'status', 'job/fast');
    await eventuallyPasses(async () => {
      const evenly = await counts(100);
      expect([...evenly.keys()].sort()).toEqual(['fast-0-2', 'fast-1-2']);
      expect(evenly.get('fast-0-2')).toBeGreaterThan(40);
    });
    agent.destroy();
  });
});

describe('a distributed job', () => {
  const job = (name: string, distributed: object, script: string, spec: object = {}) => ({
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name },
    spec: {
      completions: 2,
      distributed,
      template: {
        spec: {
          terminationGracePeriodSeconds: 1,
          containers: [{ name: 'main', image: 'busybox', command: ['sh', '-c', script] }],
          ...spec,
        },
      },
    },
  });
  const logs = async (task: string) => (await cluster.gantry(['logs', task])).stdout;

  it("restarts all members after a failure, and their names resolve to the new members' addresses", async () => {
    const script = `[ $RANK.$GANTRY_RESTART_COUNT = 1.0 ] && exit 3
      nslookup -type=a 1.ring.default.task.cluster.local.; echo "members $GANTRY_MEMBER_ADDRESSES"; sleep 1d`;
    const readinessProbe = { exec: { command: ['false'] } };
    const containers = [{ name: 'main', image: 'busybox', command: ['sh', '-c', script], readinessProbe }];
    await apply(job('ring', { onePerNode: true }, '', { hostNetwork: false, containers }));
    const log = await eventually('the new leader runs', async () => {
      const text = await logs('ring-0-1');
      return text.includes('members') && text;
    });
    const [first, second] = (await tasksOf('ring')).filter(({ spec }) => spec.attempt === 1);
    const [leader, worker] = [first, second].map((task) => task?.status.addresses?.[0]);
    expect(log).toContain(`Address: ${worker}\n`);
    expect(log).toContain(`members ${leader},${worker}`);
    expect(first?.spec.nodeName).not.toBe(second?.spec.nodeName);
    await cluster.succeed('delete', 'job', 'ring');
  });

  it("runs the commands of Open MPI's remote shell in its workers", async () => {
    const script = `cat $GANTRY_MPI_HOSTFILE; $OMPI_MCA_plm_rsh_agent mpi-1 exit '\${RANK}7'; echo "code $?"`;
    await apply(job('mpi', { launcher: 'OpenMPI', processesPerMember: 2 }, script));
    await cluster.succeed('wait', '--for=condition=Complete', 'job/mpi', '--timeout=180s');
    await eventuallyPasses(async () => {
      expect(await logs('mpi-0-0')).toMatch(/mpi-1 slots=2.*code 17/s);
    });
    await cluster.succeed('delete', 'job', 'mpi');
  });
});
