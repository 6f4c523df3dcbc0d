/** Explains whether network policies allow a connection between two tasks, and tests it if the user may. */

import {
  type ConnectionEndpoint,
  type ConnectionVerdict,
  evaluateConnection,
} from '../../api/kinds/networking/policies/connection.ts';
import type { Protocol } from '../../api/kinds/networking/policies/network-policy.ts';
import { ownAddresses } from '../../api/kinds/networking/policies/peer-groups.ts';
import { Namespace, NetworkPolicy, Service, Task } from '../../api/kinds/resources.ts';
import { closedPortReason } from '../../api/kinds/tasks/listening-ports.ts';
import { targetPortNumber } from '../../api/kinds/tasks/target-port.ts';
import { taskAddress, taskAddresses } from '../../api/kinds/tasks/task-address.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { canonicalAddress, familyOf } from '../../lib/ip-address.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { Discovery } from '../objects/discovery.ts';
import { type NamespaceScope, parseReference, taskNamed } from '../objects/task-name.ts';
import { type Observation, Prober } from './path/prober.ts';
import { successText, troubleIn } from './path/trouble.ts';

interface Port {
  protocol: Protocol;
  port: number;
  /** If the destination is a Service, its port that leads to `port` of the task. */
  servicePort?: number;
}

type Scope = NamespaceScope & { discovery: Discovery };

export interface ConnectionQuery {
  /** The source of the connection: a task, a job or an IP address. */
  from: string;
  to: string;
  /**
   * The destination port, such as `80`, `53/UDP` or `http`. If unset, every port that the destination (`to`)
   * declares is checked, or else every port on which it listens.
   */
  port?: string | undefined;
}

export interface ConnectionExplanation {
  from: ConnectionEndpoint;
  to: ConnectionEndpoint;
  /** The network policy decision for each port. Empty if neither the query nor the destination names a port. */
  ports: (Port &
    ConnectionVerdict & {
      /** Why the destination does not accept connections to the port, whatever the policies allow. */
      closed?: string | undefined;
      /** What a probe from the client found. Unset if none could be sent. */
      measured?: { connects: boolean; message: string } | undefined;
    })[];
  /** Why the connection was not tested. */
  warnings: string[];
}

export async function explainConnection(
  query: ConnectionQuery,
  scope: Scope,
): Promise<ConnectionExplanation> {
  const [from, to] = inOneFamily(await partyNamed(query.from, scope), await partyNamed(query.to, scope));
  const ports =
    (await servicePorts(query, to, scope)) ??
    (query.port === undefined ? knownPorts(to) : [portNamed(query.port, to)]);
  if (ports.length === 0) return { from, to, ports: [], warnings: [] };
  const checks = ports.map(({ protocol, port }) =>
    from.task && protocol === 'TCP' ? { from: from.task, probe: { host: to.address, port } } : undefined,
  );
  const prober = new Prober(scope.client);
  const namespaces = new Set([from, to].flatMap(({ task }) => task?.metadata.namespace ?? []));
  const [lists] = await Promise.all([
    Promise.all([...namespaces].map((namespace) => scope.client.list(NetworkPolicy, { namespace }))),
    prober.send(checks.filter((check) => check !== undefined)),
  ]);
  const policies = lists.flatMap(({ items }) => items);
  const results = prober.results();
  return {
    from,
    to,
    warnings: results.warnings(),
    ports: ports.map((each, at) => ({
      ...each,
      measured: measuredBy(results.of(checks[at])),
      ...evaluateConnection({ from, to, ...each }, policies),
      closed: to.task && each.protocol === 'TCP' ? closedPortReason(to.task, each.port)?.message : undefined,
    })),
  };
}

function measuredBy(
  observation: Observation | undefined,
): ConnectionExplanation['ports'][number]['measured'] {
  if (!observation) return undefined;
  return {
    connects: observation.attempts.some(({ connectMs }) => connectMs !== undefined),
    message: `the server ${troubleIn(observation, { isInside: false })?.text ?? successText(observation)}`,
  };
}

/**
 * Resolves one end of the connection from a task name, a job name (its first task is used) or an external IP
 * address. A name may have a namespace suffix: `db.shop` means `db` in the namespace `shop`.
 */
async function partyNamed(word: string, scope: Scope): Promise<ConnectionEndpoint> {
  if (familyOf(word)) return { address: canonicalAddress(word) };
  const { client, namespace } = scope;
  const find = async (name: string, place: string): Promise<Task> =>
    client.get(Task, {
      namespace: place,
      name: await taskNamed(name, { ...scope, namespace: place }),
    });
  const dot = word.lastIndexOf('.');
  const task = await find(word, namespace).catch((error: unknown) => {
    if (dot <= 0 || !hasReason(error, 'NotFound')) throw error;
    return find(word.slice(0, dot), word.slice(dot + 1));
  });
  const { metadata } = await client.get(Namespace, { name: task.metadata.namespace ?? '' });
  const { hostNetwork = true } = task.spec;
  const [address] = hostNetwork ? taskAddresses(task) : ownAddresses(task);
  if (address === undefined)
    throw new UsageError(
      `task ${task.metadata.name} has no IP address yet; run 'gantry why ${word}' to see why`,
    );
  return { address, task, namespaceLabels: metadata.labels ?? {} };
}

/**
 * Picks addresses of the same IP family for the source and the destination of a connection. If one side is a
 * dual-stack task, the function picks the task's address that is in the same family as the other side's
 * address.
 */
function inOneFamily(
  from: ConnectionEndpoint,
  to: ConnectionEndpoint,
): [ConnectionEndpoint, ConnectionEndpoint] {
  const like = (party: ConnectionEndpoint, other: ConnectionEndpoint): ConnectionEndpoint => {
    const address = party.task && taskAddress(party.task, familyOf(other.address));
    return address === undefined ? party : { ...party, address };
  };
  return from.task ? [like(from, to), to] : [from, like(to, from)];
}

/**
 * Returns the target ports of a destination that is a Service, because policies apply to those. Returns undefined
 * for other destinations, and for a port that the Service does not have, which is then a port of the task.
 */
async function servicePorts(
  query: ConnectionQuery,
  { task }: ConnectionEndpoint,
  { client, discovery }: Scope,
): Promise<Port[] | undefined> {
  if (!task) return undefined;
  const reference = await parseReference(query.to, discovery);
  if (reference.kind !== Service.kind) return undefined;
  const [name = ''] = reference.name.split('.');
  const { spec } = await client.get(Service, { namespace: task.metadata.namespace, name });
  const [word, wanted = 'TCP'] = query.port?.split('/') ?? [];
  const chosen = (spec.ports ?? []).filter(
    (each) =>
      word === undefined ||
      each.name === word ||
      (`${each.port}` === word && each.protocol === wanted.toUpperCase()),
  );
  if (chosen.length === 0) return undefined;
  return chosen.map(({ port: servicePort, targetPort = servicePort, protocol }) => {
    const port = targetPortNumber(task.spec, { targetPort, protocol });
    if (port !== undefined) return { protocol, port, servicePort };
    throw new UsageError(
      `Service ${name} has targetPort "${targetPort}", but task ${task.metadata.name} has no port with that name`,
    );
  });
}

function knownPorts({ task }: ConnectionEndpoint): Port[] {
  const ports = (task?.spec.containers ?? []).flatMap((container) => container.ports ?? []);
  if (ports.length > 0) return ports.map(({ protocol, containerPort: port }) => ({ protocol, port }));
  return (task?.status.listeningPorts ?? []).map(({ port }) => ({ protocol: 'TCP', port }));
}

/** Parses a port given as a number (`80`), with a protocol (`53/UDP`), or by name (`http`). */
function portNamed(text: string, { task }: ConnectionEndpoint): Port {
  const [word = '', protocol = 'TCP'] = text.split('/');
  const known = (task?.spec.containers ?? [])
    .flatMap((container) => container.ports ?? [])
    .find(({ name }) => name === word);
  if (known) return { protocol: known.protocol, port: known.containerPort };
  const number = Number(word);
  const isKnown = ['TCP', 'UDP', 'SCTP'].includes(protocol.toUpperCase());
  if (!isKnown || !/^\d+$/.test(word) || number < 1 || number > 65_535)
    throw new UsageError(
      `${JSON.stringify(text)} is not a valid port; use a number (80, 53/UDP) or the name of a port of the destination`,
    );
  return { protocol: protocol.toUpperCase() as Protocol, port: number };
}
