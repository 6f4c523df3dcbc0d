// @module-tag ci
/** Tests a cluster whose machines are connected only by IPv6. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Node, Service, Task } from '../../api/kinds/resources.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';

let first: SeparateMachine;
let second: SeparateMachine;
/** A machine on the same link that is not part of the cluster. */
let visitor: SeparateMachine;
let remove: (() => Promise<void>) | undefined;

beforeAll(async () => {
  const made = await separateMachines('six1', 'six2', 'six3');
  ({ six1: first, six2: second, six3: visitor } = made.machines);
  remove = made.remove;
  const { stdout } = await first.run('server', '--node-name', 'six1', '--address', first.ipv6Address);
  const [, token = ''] = /--token (\S+)/.exec(stdout) ?? [];
  await second.run('join', first.ipv6Address, '--token', token, '--node-name', 'six2');
});
afterAll(() => remove?.());

it('tasks run on both machines and reach each other and Services over IPv6', async () => {
  const read = async <T>(...args: string[]): Promise<T> =>
    JSON.parse((await first.gantry('get', ...args, '-o', 'json')).stdout);
  const serve =
    'mkdir /tmp/www && cd /tmp/www && echo $GANTRY_TASK_NAME >index.html && exec busybox httpd -f -p 8080';
  const containers = [{ name: 'main', command: ['sh', '-c', serve] }];
  const template = {
    metadata: { labels: { app: 'web' } },
    spec: { hostNetwork: false, terminationGracePeriodSeconds: 0, containers },
  };
  const ports = [{ port: 80, targetPort: 8080 }];
  await first.apply({
    apiVersion: 'v1',
    kind: 'List',
    items: [
      {
        apiVersion: 'gantry.dev/v1',
        kind: 'Job',
        metadata: { name: 'web' },
        spec: { type: 'PerNode', template },
      },
      {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name: 'web' },
        spec: { selector: { app: 'web' }, ports },
      },
    ],
  });
  const { status, spec } = await read<Node>('node', 'six2');
  expect(status.addresses?.[0]).toEqual({ type: 'InternalIP', address: second.ipv6Address });
  const task = await read<Task>('task', 'web-1-0');
  expect(spec.podCIDRs).toEqual([expect.stringMatching(/::\/64$/)]);
  expect(task.status.addresses).toEqual([expect.stringContaining(':')]);
  const service = await read<Service>('service', 'web');
  expect(service.spec.ipFamilies).toEqual(['IPv6']);
  const ask = () => first.ask(`http://[${service.spec.clusterIP}]/`);
  const seen = new Set<string | undefined>();
  await eventuallyPasses(async () => {
    const answer = await ask();
    // A request fails until the node has the Service's rules and the task listens.
    expect(answer).toBeDefined();
    seen.add(answer);
    expect([...seen].sort()).toEqual(['web-0-0', 'web-1-0']);
  });
  const url = `http://[${task.status.addresses?.[0]}]:8080/`;
  const { stdout } = await first.gantry('exec', 'web-0-0', '--', 'curl', '-gsS', '--max-time', '5', url);
  expect(stdout.trim()).toBe('web-1-0');
});

it('an Ingress is served on both machines and routes to the tasks on both', async () => {
  await first.apply({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name: 'web' },
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  });
  await eventuallyPasses(async () => {
    const { stdout } = await first.gantry('get', 'ingress', 'web');
    expect(stdout).toContain(`${first.ipv6Address},${second.ipv6Address}`);
  });
  const seen = new Set<string | undefined>();
  await eventuallyPasses(async () => {
    seen.add(await first.ask(`http://[${second.ipv6Address}]/`));
    expect([...seen]).toEqual(expect.arrayContaining(['web-0-0', 'web-1-0']));
  });
});

it('an Ingress written for ingress-nginx checks the client, rewrites the path and follows an alias', async () => {
  const annotations = {
    'nginx.ingress.kubernetes.io/whitelist-source-range': visitor.ipv6Address,
    'nginx.ingress.kubernetes.io/auth-type': 'basic',
    'nginx.ingress.kubernetes.io/auth-secret': 'users',
    'nginx.ingress.kubernetes.io/rewrite-target': '/$1',
  };
  const backend = { service: { name: 'alias', port: { number: 80 } } };
  const paths = [{ path: '/app/(.*)', pathType: 'ImplementationSpecific', backend }];
  const named = (name: string) => ({ namespace: 'kube-public', name });
  await first.apply({
    apiVersion: 'v1',
    kind: 'List',
    items: [
      {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: named('users'),
        stringData: { auth: 'ann:$2y$05$abcdefghijklmnopqrstuuHht.eX4c4.6L4U2yZy2dnIc7O6f3QYO' },
      },
      {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: named('alias'),
        spec: { type: 'ExternalName', externalName: 'web.default.svc.cluster.local' },
      },
      {
        apiVersion: 'networking.k8s.io/v1',
        kind: 'Ingress',
        metadata: { ...named('guarded'), annotations },
        spec: { rules: [{ host: 'guarded.example', http: { paths } }] },
      },
    ],
  });
  const ask = (client: SeparateMachine, user: string) =>
    client.ask(
      `http://[${second.ipv6Address}]/app/`,
      '-H',
      'Host: guarded.example',
      '-u',
      user,
      '-w',
      '%{http_code}',
    );
  await eventuallyPasses(async () => expect(await ask(visitor, 'ann:open')).toMatch(/^web-\S+\n200$/));
  await eventuallyPasses(async () => expect(await ask(visitor, 'ann:wrong')).toBe('401'));
  await eventuallyPasses(async () => expect(await ask(first, 'ann:open')).toBe('403'));
});

it('a load balancer admits only its source ranges, and its address fails over to another machine', async () => {
  await first.run('server', '--load-balancer-addresses', '2001:db8:7::200');
  const excluded = 'node.kubernetes.io/exclude-from-external-load-balancers';
  await first.gantry('label', 'node/six1', `${excluded}=true`);
  const patch = (spec: object) => first.gantry('patch', 'service/web', '-p', JSON.stringify({ spec }));
  const loadBalancerSourceRanges = [`${visitor.ipv6Address}/128`];
  await patch({ type: 'LoadBalancer', externalTrafficPolicy: 'Local', loadBalancerSourceRanges });
  const ask = () => visitor.ask('http://[2001:db8:7::200]/');
  await eventuallyPasses(async () => expect(await ask()).toBe('web-1-0'));
  await first.gantry('label', 'node/six1', `${excluded}-`);
  await first.gantry('label', 'node/six2', `${excluded}=true`);
  await eventuallyPasses(async () => expect(await ask()).toBe('web-0-0'));
  await patch({ loadBalancerSourceRanges: ['2001:db8:8::/64'] });
  await eventuallyPasses(async () => expect(await ask()).toBeUndefined());
});
