/** Decides which addresses of its parent namespace an isolated preview cannot connect to. Pure functions. */
import { ownAddresses } from '../../../api/kinds/networking/policies/peer-groups.ts';
import type { Service, Task } from '../../../api/kinds/resources.ts';
import { externalAddresses } from '../../../api/kinds/services/external-addresses.ts';
import { balancedAddresses } from '../../../api/kinds/services/load-balancer.ts';
import { portsOnNodes } from '../../../api/kinds/services/node-load-balancer.ts';
import { targetPortNumber } from '../../../api/kinds/tasks/target-port.ts';
import { hostAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { listeningPort } from '../../../api/kinds/tasks/task-request.ts';
import { forEachInTurns } from '../../../lib/in-turns.ts';
import { familyNames, familyOf } from '../../../lib/ip-address.ts';
import { type EndpointGroup, isMember } from '../../networking/endpoints/desired-endpoints.ts';

export interface Parent {
  tasks: readonly Task[];
  services: readonly Service[];
  /** The repository of the preview. Its server stays open, even if it runs in the parent namespace. */
  gitUrl: string | undefined;
}

type ServicePort = NonNullable<Service['spec']['ports']>[number];

const tasksPerTurn = 20;
/** Each closed port costs an EndpointSlice, which every node watches. */
const maxPorts = 200;

/**
 * Returns the addresses of the tasks. A task that shares its address with its node or with the Git server is closed
 * only at the ports that it declares or that a Service targets.
 */
export async function closedAddresses({ tasks, services, gitUrl }: Parent): Promise<EndpointGroup[]> {
  const git = gitUrl === undefined ? undefined : serverOf(gitUrl);
  const gitServices = services.flatMap((service) => {
    const ports = service.spec.ports?.filter((port) => git && leadsTo(git, service, port)) ?? [];
    return ports.length > 0 ? [{ ...service, spec: { ...service.spec, ports } }] : [];
  });
  const closed: { address: string; port?: number }[] = [];
  const visit = (task: Task): void => {
    const { hostNetwork = true, offline, containers, initContainers = [] } = task.spec;
    if (offline || isTerminal(task.status.phase)) return;
    const addresses = hostNetwork ? hostAddresses(task) : ownAddresses(task);
    const declared = [...containers, ...initContainers].flatMap(({ ports = [] }) => ports);
    const open = targetedPorts(task, gitServices);
    if (git && !git.service) {
      if (hostNetwork || addresses.includes(git.host)) open.push(git.port);
      else for (const port of declared) if (port.hostPort === git.port) open.push(port.containerPort);
    }
    if (!hostNetwork && open.length === 0) {
      for (const address of addresses) closed.push({ address });
      return;
    }
    const known = [
      ...declared.map((port) => listeningPort(port, task.spec)),
      ...targetedPorts(task, services),
    ];
    for (const port of [...new Set(known)].slice(0, maxPorts))
      if (port > 0 && !open.includes(port)) for (const address of addresses) closed.push({ address, port });
  };
  await forEachInTurns(tasks, visit, tasksPerTurn);
  return [...Map.groupBy(closed, ({ address, port }) => `${familyOf(address)} ${port}`).values()]
    .toSorted(([left], [right]) => (left!.port ?? 0) - (right!.port ?? 0))
    .slice(0, maxPorts)
    .map((alike) => {
      const { address, port } = alike[0]!;
      const addresses = [...new Set(alike.map((each) => each.address))];
      return {
        addressType: familyNames[familyOf(address) ?? 4],
        ports: port === undefined ? [] : [{ name: '', protocol: 'TCP', port }],
        endpoints: addresses.map((each) => ({ addresses: [each], conditions: {} })),
      };
    });
}

function targetedPorts(task: Task, services: readonly Service[]): number[] {
  return services
    .filter((service) => isMember(service, task))
    .flatMap(({ spec }) => spec.ports ?? [])
    .flatMap(
      ({ port, targetPort = port, protocol }) => targetPortNumber(task.spec, { targetPort, protocol }) ?? [],
    );
}

interface GitServer {
  host: string;
  port: number;
  /** The namespace and name of the Service, if the host is certain to be one. */
  service: string | undefined;
}

const defaultPorts: Record<string, number> = { 'http:': 80, 'https:': 443, 'ssh:': 22, 'git:': 9418 };

function serverOf(text: string): GitServer | undefined {
  const written = text.includes('://') ? text : `ssh://${text.split(':')[0]}`;
  if (!URL.canParse(written)) return undefined;
  const { hostname, port, protocol } = new URL(written);
  const host = hostname.replace(/^\[|[\].]$/g, '');
  const [, name, namespace] = /^([^.]+)\.([^.]+)\.svc(\.|$)/.exec(host) ?? [];
  return {
    host,
    port: Number(port) || (defaultPorts[protocol] ?? 0),
    service: name && `${namespace}/${name}`,
  };
}

/**
 * Only the preview's own DNS lookup shows where another host name leads. Any port that the namespace publishes under
 * the same number therefore counts, which opens nothing that the nodes' network cannot reach.
 */
function leadsTo({ host, port, service: named }: GitServer, service: Service, each: ServicePort): boolean {
  const { metadata, spec } = service;
  if (named !== undefined) return named === `${metadata.namespace}/${metadata.name}` && each.port === port;
  if (each.nodePort === port || (each.port === port && portsOnNodes(service).includes(each))) return true;
  const published = [...balancedAddresses(service), ...externalAddresses(service)];
  const own = [`${metadata.name}.${metadata.namespace}`, ...(spec.clusterIPs ?? []), ...published];
  const mayResolveToIt = published.length > 0 && familyOf(host) === undefined;
  return each.port === port && (own.includes(host) || mayResolveToIt);
}
