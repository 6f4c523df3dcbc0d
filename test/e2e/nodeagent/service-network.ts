/**
 * `service-network.ts DIRECTORY` runs in its own namespaces and builds a node with tasks and an external
 * client. Prints which endpoint responded to each client at the Service addresses.
 */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { withLoadBalancerAddresses } from '../../../api/kinds/services/load-balancer.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { runCommand, tryCommand } from '../../../nodeagent/command.ts';
import { HostFirewall } from '../../../nodeagent/network/firewall/host-firewall.ts';
import { L2Announcer } from '../../../nodeagent/network/l2-announcer/l2-announcer.ts';
import { LocalRouting } from '../../../nodeagent/network/local-routing.ts';
import type { ServiceData } from '../../../nodeagent/network/service-data.ts';
import { ServiceProxy } from '../../../nodeagent/network/service-proxy.ts';
import { refuseServiceAddresses } from '../../../nodeagent/network/service-route.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { eventually } from '../../kit/eventually.ts';
import { service, slice } from '../../nodeagent/dns/names.ts';

const nodeAddress = '192.0.2.1';
const taskRange = '10.88.1.0/24';
const [web, sticky, nobody] = ['10.96.0.7', '10.96.0.8', '10.96.0.9'] as const;
/** The load balancer addresses that this node announces. */
const [sticking, closed] = ['192.0.2.200', '192.0.2.201'] as const;
const nodePort = 30_080;

function balancer(name: string, ip: string, spec: object) {
  const status = { loadBalancer: { ingress: [{ ip }] } };
  return { ...service(name, { ...spec, type: 'LoadBalancer' }), status };
}

let endpoints: string[] = [];
const kubernetes = service('kubernetes', { clusterIP: '10.96.0.1' });
kubernetes.metadata.annotations = { 'gantry.dev/service-range': '10.96.0.0/16' };
const data = {
  isKnown: true,
  services: () => [
    kubernetes,
    service('web', { clusterIP: web }),
    balancer('sticky', sticking, {
      clusterIP: sticky,
      sessionAffinity: 'ClientIP',
      ports: [{ name: 'http', port: 80, protocol: 'TCP', nodePort }],
    }),
    balancer('closed', closed, { clusterIP: '10.96.0.10', loadBalancerSourceRanges: ['192.0.2.100/32'] }),
  ],
  slicesOf: (_namespace: string, name: string) =>
    name === 'kubernetes' ? [] : [slice(endpoints.map((each) => ({ addresses: [each] })))],
  onChange: () => {},
};

const ip = (...args: string[]): Promise<string> => runCommand('ip', args);

/** Connects to the address from the network namespace, and returns the response or the error. */
async function ask(network: string, address: string, seconds = '2', port = 80): Promise<string> {
  const command = ['busybox', 'nc', '-w', seconds, address, String(port)];
  const { stdout, stderr } = await tryCommand('nsenter', [`--net=${network}`, ...command]);
  return stdout.trim() || (stderr.trim().split(': ').at(-1) ?? '');
}

await ip('link', 'set', 'lo', 'up');
const directory = process.argv[2] ?? '';
const outside = join(directory, 'outside');
writeFileSync(outside, '');
await runCommand('unshare', [`--net=${outside}`, 'true']);
await ip('link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'far', 'netns', outside);
await ip('address', 'add', `${nodeAddress}/24`, 'dev', 'eth0');
await ip('link', 'set', 'eth0', 'up');
const far = (...args: string[]): Promise<string> =>
  runCommand('nsenter', [`--net=${outside}`, 'ip', ...args]);
await far('address', 'add', '192.0.2.9/24', 'dev', 'far');
await far('link', 'set', 'far', 'up');
await far('route', 'add', 'default', 'via', nodeAddress);

// Drop forwarded packets by default, as Docker configures a machine to do.
await runCommand('iptables', ['--policy', 'FORWARD', 'DROP']);
await runCommand('iptables', ['--insert', 'FORWARD', '--in-interface', 'eth0', '--jump', 'ACCEPT']);
await new HostFirewall({
  families: [4],
  ports: () => ({ tcp: [], udp: [] }),
  logger: silentLogger,
  clock: systemClock,
}).sync();
const networks = new TaskNetworks({ runDirectory: directory, subnets: () => [taskRange] });
const tasks: { path: string; address: string }[] = [];
for (const uid of ['a', 'b', 'c']) {
  const { namespace, address } = await networks.ensure(uid, { ports: [] });
  tasks.push({ path: namespace.path, address });
  const server = `busybox nc -ll -p 8080 -e echo ${address} <&- >&- 2>&- &`;
  await runCommand('nsenter', [`--net=${namespace.path}`, 'sh', '-c', server]);
}
const [first, second, third] = tasks.map(({ address }) => address) as [string, string, string];
const [self, neighbour] = tasks.map(({ path }) => path) as [string, string];

const options = {
  node: 'n1',
  nodeAddresses: [nodeAddress],
  taskRanges: () => [taskRange],
  logger: silentLogger,
};
/** No service here scales from zero, so the proxy never uses the API client. */
const client = {} as Client;
const proxy = new ServiceProxy({ ...options, data: data as unknown as ServiceData, client });
/** Routes the services to these endpoints. */
async function lead(...to: string[]): Promise<void> {
  endpoints = to;
  await proxy.start();
  await proxy.stop();
}

const answers: Record<string, string> = {};
await refuseServiceAddresses('10.96.0.0/16');
answers['no agent'] = await ask('/proc/self/ns/net', web);
await lead(first);
for (const isOn of ['0', '1']) {
  await tryCommand('sysctl', ['-qew', `net.bridge.bridge-nf-call-iptables=${isOn}`]);
  answers[`itself ${isOn}`] = await ask(self, web);
  answers[`neighbour ${isOn}`] = await ask(neighbour, web);
}
await new LocalRouting().sync([taskRange]);
for (const isOn of ['0', '1']) {
  await tryCommand('sysctl', ['-qew', `net.bridge.bridge-nf-call-iptables=${isOn}`]);
  await runCommand('conntrack', ['--flush']);
  answers[`routed itself ${isOn}`] = await ask(self, web);
  answers[`routed neighbour ${isOn}`] = await ask(neighbour, web);
  answers[`masqueraded ${isOn}`] = await runCommand('conntrack', ['-L', '--src-nat']);
}
for (const [name, network] of Object.entries({ node: '/proc/self/ns/net', task: self, outside })) {
  answers[name] = await ask(network, web);
  answers[`${name}, nobody`] = await ask(network, nobody);
}

/**
 * Adds or removes a rule that makes the external host drop TCP, so that a connection is still pending when
 * its endpoint is removed.
 */
const silence = (change: string): Promise<string> =>
  runCommand('nsenter', [`--net=${outside}`, 'iptables', change, 'INPUT', '-p', 'tcp', '--jump', 'DROP']);
await silence('--append');
await lead('192.0.2.9');
const knocking = ask(neighbour, web, '30');
while (!(await tryCommand('conntrack', ['-L', '-p', 'tcp', '--state', 'SYN_SENT'])).stdout.includes(web));
await lead(second);
answers['knocking'] = await knocking;
await silence('--delete');

/**
 * The endpoint that each client reached: initially, after an endpoint was added, and after one was removed.
 */
const ledTo: string[][] = [];
/** The endpoint that each client reached through the node port and the load balancer address. */
const ledOtherwise: string[][] = [];
for (const address of [sticking, closed]) await ip('address', 'add', `${address}/32`, 'dev', 'eth0');
const clients = Array.from({ length: 12 }, (_, index) => `192.0.2.${100 + index}`);
for (const client of clients) await far('address', 'add', `${client}/24`, 'dev', 'far');
for (const to of [
  [first, second],
  [first, second, third],
  [second, third],
]) {
  await lead(...to);
  const [led, otherwise]: [string[], string[]] = [[], []];
  for (const client of clients) {
    await far('route', 'replace', sticky, 'via', nodeAddress, 'src', client);
    led.push(await ask(outside, sticky));
    for (const address of [nodeAddress, sticking])
      await far('route', 'replace', `${address}/32`, 'dev', 'far', 'src', client);
    const ways = [await ask(outside, nodeAddress, '2', nodePort), await ask(outside, sticking)];
    otherwise.push([...new Set(ways)].join(' and '));
  }
  ledTo.push(led);
  ledOtherwise.push(otherwise);
}
for (const [name, client] of Object.entries({ 'who may': '192.0.2.100', 'who may not': '192.0.2.101' })) {
  await far('route', 'replace', `${closed}/32`, 'dev', 'far', 'src', client);
  answers[name] = await ask(outside, closed);
}

/** Addresses that are assigned to this node while another machine still announces them. */
const contested = ['192.0.2.210', '2001:db8::210'] as const;
await ip('address', 'add', '2001:db8::1/64', 'dev', 'eth0', 'nodad');
await far('address', 'add', '2001:db8::9/64', 'dev', 'far', 'nodad');
const rival = async (change: string): Promise<void> => {
  await far('address', change, `${contested[0]}/32`, 'dev', 'far');
  await far('address', change, `${contested[1]}/128`, 'dev', 'far', 'nodad');
};
const answering = {
  ...data,
  services: () => [
    withLoadBalancerAddresses(
      balancer('contested', contested[0], {}),
      { addresses: contested, node: options.node },
      0,
    ),
  ],
};
/** Starts the announcer once, and reports for each contested address whether this node took it. */
async function answer({ hasApiContact }: { hasApiContact: boolean }): Promise<string> {
  const answered = new L2Announcer({ ...options, data: answering, clock: systemClock });
  if (hasApiContact) answered.recordApiContact();
  await answered.start();
  const had = await ip('address', 'show');
  await answered.stop();
  return contested.map((address) => (had.includes(`${address}/`) ? 'answers' : 'gives way')).join(', ');
}
await rival('add');
answers['cut off, beside another'] = await answer({ hasApiContact: false });
answers['told to'] = await answer({ hasApiContact: true });
await rival('delete');
answers['cut off, alone'] = await answer({ hasApiContact: false });
// Give the neighbour a stale cache entry that points to a dead machine, so that only an announcement corrects
// it.
const lost = '02:00:00:00:00:99';
await far('neighbour', 'replace', contested[1], 'dev', 'far', 'lladdr', lost, 'nud', 'stale');
await answer({ hasApiContact: true });
answers['own source'] = await ip('route', 'get', '2001:db8::211');
await eventually('the neighbour drops the stale MAC address', async () =>
  (await far('neighbour', 'show', contested[1])).includes(lost) ? undefined : true,
);
answers['known as'] = /lladdr (\S+)/.exec(await far('neighbour', 'show', contested[1]))?.[1] ?? 'nobody';
answers['link'] = await ip('link', 'show', 'eth0');

// The pool has a spare address, and addresses that the machine has besides its node address.
const pool = { spare: '192.0.2.220', own: '192.0.2.2', leased: '192.0.2.3' };
await ip('address', 'add', `${pool.own}/24`, 'dev', 'eth0');
await ip('address', 'add', `${pool.leased}/32`, 'dev', 'eth0', 'valid_lft', '3600', 'preferred_lft', '3600');
const sshd = createServer((socket) => socket.end('sshd')).listen(22);
data.services = () =>
  Object.entries({ ...pool, ipv6: '2001:db8::1' }).map(([name, address], index) =>
    withLoadBalancerAddresses(
      balancer(name, address, { clusterIP: `10.96.1.${index}` }),
      { addresses: [address], node: options.node },
      0,
    ),
  );
const announcer = new L2Announcer({ ...options, data, clock: systemClock });
await announcer.start();
await lead(first);
for (const [name, address] of Object.entries(pool))
  answers[`${name} address`] = `${await ask(outside, address)}, ${await ask(outside, address, '2', 22)}`;
await announcer.stop();
data.services = () => [];
await announcer.start();
await announcer.stop();
answers['addresses at last'] = await ip('-oneline', 'address', 'show', 'eth0');
answers['published links'] = announcer.links;
sshd.close();
process.stdout.write(JSON.stringify({ answers, ledTo, ledOtherwise, tasks: [first, second, third] }));
