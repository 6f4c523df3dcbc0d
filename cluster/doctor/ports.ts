/** Checks that no other program holds the ports of the machine's components, now or after the next boot. */
import { proxyPorts } from '../../controllers/networking/ingress/proxy-job.ts';
import { agentComponentName } from '../component.ts';
import { etcdClientPort, etcdPeerPort } from '../default-ports.ts';
import { isPortTaken, type Listener, listenerOn } from '../host/ports.ts';
import { isAlive } from '../host/process-identity.ts';
import { usesSystemd } from '../install/start-supervisor.ts';
import { unitName } from '../install/systemd-unit.ts';
import { readComponents } from '../supervisor.ts';
import { type Finding, findingsOf, problemsOr } from './finding.ts';
import { agentOf, type Host, query } from './host.ts';

const { ok, warning, failure } = findingsOf('ports');

interface WantedPort {
  port: number;
  addresses: readonly string[];
  /** The component that listens on the port, or that starts the task that does. */
  component: string;
  /** What needs the port, as the subject of a sentence. */
  user: string;
  /** What does not work without the port. Unset if the component cannot start without it. */
  loss?: string;
  /** The flag that selects another port. */
  flag?: string;
}

export async function checkPorts(host: Host): Promise<Finding[]> {
  const wanted = wantedPorts(host);
  const problems: Finding[] = [];
  for (const each of wanted) problems.push(...(await checkPort(each, host)));
  if (!problems.some(({ status }) => status === 'failure')) problems.push(...(await etcdService(host)));
  const numbers = wanted.map(({ port }) => port).join(', ');
  return problemsOr(problems, ok(`no other program listens on ${numbers}`));
}

function wantedPorts(host: Host): WantedPort[] {
  const { server, address } = host.machine;
  const both = ['127.0.0.1', address];
  const ports: WantedPort[] = [];
  if (server)
    ports.push({
      port: server.port,
      addresses: both,
      component: 'apiserver',
      user: 'the API server',
      flag: '--port',
    });
  if (server?.member)
    ports.push(
      { port: etcdClientPort, addresses: both, component: 'etcd', user: "Gantry's etcd" },
      { port: etcdPeerPort, addresses: [address], component: 'etcd', user: "Gantry's etcd" },
    );
  const agent = agentOf(host);
  if (!agent) return ports;
  const onNode = { addresses: [agent.address], component: agentComponentName(host.machine.name) };
  ports.push({ ...onNode, port: agent.port, user: 'the node agent', flag: '--agent-flag port=PORT' });
  if (agent.dnsPort > 0)
    ports.push({
      ...onNode,
      port: agent.dnsPort,
      user: 'cluster DNS',
      loss: 'tasks cannot resolve Services',
    });
  for (const port of Object.values(proxyPorts))
    ports.push({ ...onNode, port, user: 'the Ingress proxy', loss: 'this node cannot serve Ingresses' });
  return ports;
}

async function checkPort(wanted: WantedPort, host: Host): Promise<Finding[]> {
  const { port, addresses, user, loss, flag } = wanted;
  const taken = await Promise.all([...new Set(addresses)].map((address) => isPortTaken(address, port)));
  if (!taken.includes(true)) return [];
  const listener = listenerOn(port);
  const service = listener?.service === unitName ? undefined : listener?.service;
  // On a running node, a task may hold an optional port. Report such a port only if a systemd service holds it.
  if ((await isRunning(wanted, host)) && (loss === undefined || service === undefined)) return [];
  const message = `port ${port}, which ${user} needs, is taken by ${nameOf(listener)}`;
  const stop = service
    ? `if you do not need it, run 'systemctl disable --now ${service}'`
    : 'stop that program';
  if (loss !== undefined) return [warning(`${message}, so ${loss}`, stop)];
  return [failure(message, flag ? `${stop}, or choose another port with ${flag}` : stop)];
}

/** Returns whether the port's component runs, and already has this port in the saved configuration. */
async function isRunning({ component, port }: WantedPort, host: Host): Promise<boolean> {
  const running = (await readComponents(host.home)).parts[component];
  if (!running || !isAlive(running)) return false;
  return !host.known || wantedPorts({ ...host, machine: host.known }).some((saved) => saved.port === port);
}

function nameOf(listener: Listener | undefined): string {
  if (!listener) return 'another program';
  const { command, pid, service } = listener;
  return `${command} (process ${pid}${service ? ` of ${service}` : ''})`;
}

async function etcdService({ machine, home }: Host): Promise<Finding[]> {
  if (!machine.server?.member || !usesSystemd(home)) return [];
  if ((await query('systemctl', 'is-enabled', 'etcd.service')).stdout.trim() !== 'enabled') return [];
  return [
    warning(
      `etcd.service is enabled, and can take port ${etcdClientPort} from Gantry's etcd at the next boot`,
      "if you do not need it, run 'systemctl mask --now etcd.service'",
    ),
  ];
}
