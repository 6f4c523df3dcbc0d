/** Judges the endpoints of a link, and tells a broken server from a policy and from a broken network. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import { taskAddress } from '../../../api/kinds/tasks/task-address.ts';
import { familyOf, hostAndPort } from '../../../lib/ip-address.ts';
import { Remedies, workloadOf } from '../causes/remedies.ts';
import { denialOf } from '../dependencies/connection-checks.ts';
import { basisText, targetText } from '../dependencies/connections.ts';
import { idOf, nodeIdOf, type ObjectId, referenceTo } from '../diagnosis.ts';
import type { ObjectGraph } from '../object-graph.ts';
import type { EndpointChecks, Link } from './links.ts';
import { type HopFault, type PathContext, taskText } from './path-context.ts';
import type { Check } from './prober.ts';
import { type Expectation, starvedMs, type Trouble, troubleIn } from './trouble.ts';

const inside: Expectation = { isInside: true };

export function clientName({ client, route }: Link): string {
  return route ? `the ingress proxy on node ${client?.spec.nodeName}` : taskText(client!);
}

export function targetName({ connection, target }: Link): string {
  return connection
    ? `${targetText(connection)} (${basisText(connection)})`
    : `Service ${target?.metadata.name}`;
}

function endpointText({ address, port, task }: EndpointChecks, graph: ObjectGraph): string {
  const place = hostAndPort(address, port);
  if (!task) return `${place}, which is no task but an address in its EndpointSlice,`;
  return `${taskText(task)} (${referenceTo(idOf(workloadOf(task, graph)))}, ${place})`;
}

/** Leaves out what a wrong guess of the protocol explains. */
export function troubleOf(
  link: Link,
  check: Check | undefined,
  { results }: PathContext,
  expectation = inside,
): Trouble | undefined {
  const trouble = troubleIn(results.of(check), expectation);
  if (!trouble || !link.speech.isGuessed) return trouble;
  if (trouble.reason === 'WrongProtocol' || trouble.reason === 'ConnectionClosed') return undefined;
  return trouble.place === 'Silence' ? { ...trouble, isMild: true } : trouble;
}

/** Returns the fault of the endpoint that is worst off. */
export function endpointFault(link: Link, context: PathContext): HopFault | undefined {
  const troubled = link.endpoints.flatMap((endpoint) => {
    const trouble = troubleOf(link, link.client ? endpoint.remote : endpoint.local, context);
    return trouble && !(endpoint.task && context.results.isGone(endpoint.task))
      ? [{ endpoint, trouble }]
      : [];
  });
  const worst = troubled.find(({ trouble }) => !trouble.isMild) ?? troubled[0];
  if (!worst) return undefined;
  const { endpoint, trouble } = worst;
  const { graph, results } = context;
  const { client, target, route } = link;
  const { task } = endpoint;
  const total = link.endpoints.length;
  const which =
    troubled.length < total ? `${troubled.length} of ${total} tested endpoints, ` : 'its endpoint ';
  const start = client
    ? `${clientName(link)} connects to ${targetName(link)}, but`
    : `${targetName(link)} is ready, but`;
  const text = (own: Trouble): string => `${start} ${which}${endpointText(endpoint, graph)} ${own.text}`;
  const alsoAt = troubled.flatMap((each) => each.endpoint.task ?? []);
  const onTheWay = client && !route ? { at: client } : { at: task!, alsoAt };
  const denial =
    trouble.place === 'Connect' &&
    client &&
    policyFault(client, task ?? endpoint.address, endpoint.port, graph);
  if (denial)
    return { ...denial, ...onTheWay, message: `${start} ${denial.message}; the connection times out` };
  const { reason, isMild, isSymptom } = trouble;
  if (!task)
    return {
      reason,
      isMild,
      message: text(trouble),
      at: target!,
      origin: idOf(target!),
      inspect: new Remedies(target!, graph).describe(),
    };
  const local = troubleOf(link, endpoint.local, context);
  const isLocallyWell = results.of(endpoint.local) !== undefined && (!local || local.place === 'Server');
  if (client && results.isAgentSilent(task) && trouble.place !== 'Server')
    return {
      reason: 'NodeUnreachable',
      message: `${text(trouble)}; the agent of node ${task.spec.nodeName} does not respond either`,
      at: task,
      alsoAt,
      origin: nodeIdOf(task),
      isSymptom: true,
    };
  const isLocallyFast = (results.of(endpoint.local)?.attempts[0]?.responseMs ?? starvedMs) < starvedMs;
  const isOnTheWay = {
    Network: true,
    Server: false,
    Connect: isLocallyWell,
    Silence: !local && isLocallyFast && !isMild,
  }[trouble.place];
  if (client && isOnTheWay) {
    const { origin, clause } = locate(link, endpoint, context);
    const why =
      trouble.place === 'Network'
        ? ''
        : '; it responds to itself, and no NetworkPolicy forbids the connection, so a firewall (packet filter) or a route in the network drops or rejects the packets';
    const inspect = new Remedies(task, graph).inNamespace(
      'See which tasks share the nodes',
      'get',
      'tasks',
      '-o',
      'wide',
    );
    return {
      reason: trouble.place === 'Silence' ? 'PacketsDropped' : reason,
      isMild,
      message: text(trouble) + why + clause,
      ...onTheWay,
      origin,
      inspect,
    };
  }
  const own = trouble.place === 'Connect' ? (local ?? trouble) : trouble;
  const guess =
    own.reason === 'NotResponding' && !isMild
      ? ', so its program hangs, is frozen or is overloaded'
      : own.reason === 'ConnectionTimedOut' && local
        ? ', not even from itself, so its accept queue is full or a packet filter in the task drops them'
        : '';
  return {
    reason: own.reason,
    message: text(own) + guess,
    at: task,
    alsoAt,
    origin: idOf(workloadOf(task, graph)),
    isMild,
    isSymptom: isSymptom || own.place === 'Connect',
    isAtServer: true,
    inspect: new Remedies(task, graph).run("Read the server's log", 'logs'),
  };
}

export function policyFault(
  client: Task,
  to: Task | string,
  port: number,
  graph: ObjectGraph,
): Omit<HopFault, 'at'> | undefined {
  const address = taskAddress(client, typeof to === 'string' ? familyOf(to) : undefined);
  const denial = address
    ? denialOf({ from: { address, task: client }, to, ports: [port] }, graph)
    : undefined;
  if (!denial) return undefined;
  const origin = denial.subject!;
  const inspect = new Remedies(client, graph).inNamespace('Show the policy', 'describe', referenceTo(origin));
  return {
    reason: denial.reason,
    message: denial.message,
    origin,
    ...(origin.namespace === client.metadata.namespace && { inspect }),
  };
}

/** Compares all tested pairs of tasks, to find what the failing ones have in common. */
function locate(
  link: Link,
  endpoint: EndpointChecks,
  context: PathContext,
): { origin: ObjectId; clause: string } {
  const [client, server] = [link.client!, endpoint.task!];
  const pairs = context.links.flatMap((each) =>
    each.endpoints.flatMap(({ task: to, remote }) => {
      if (!to || !remote || !context.results.of(remote)) return [];
      const { place = 'Server' } = troubleOf(each, remote, context) ?? {};
      return [{ from: remote.from, to, works: place === 'Server' }];
    }),
  );
  const same = (left: Task, right: Task): boolean => left.metadata.uid === right.metadata.uid;
  const [here, there] = [client.spec.nodeName, server.spec.nodeName];
  const working = pairs.filter(({ works }) => works);
  const reaching = working.filter(({ to }) => same(to, server)).map(({ from }) => from);
  const neighbor = reaching.find(({ spec }) => spec.nodeName === here);
  if (neighbor && !link.route)
    return {
      origin: idOf(client),
      clause: `; ${taskText(neighbor)} reaches it, so the fault is in the network of task ${client.metadata.name}`,
    };
  if (here === there) return { origin: nodeIdOf(server), clause: '' };
  const distant = reaching.find(({ spec }) => spec.nodeName !== there);
  const isCutOff = pairs.some(
    ({ from, to, works }) => !works && from.spec.nodeName === here && to.spec.nodeName !== there,
  );
  const others = reaching[0] ? `, while ${taskText(distant ?? reaching[0])} reaches it` : '';
  return {
    origin: nodeIdOf(distant || isCutOff ? client : server),
    clause: `; the failing path leads from node ${here} to node ${there}${others}`,
  };
}

/** Finds an endpoint that differs from another one in its class of HTTP status or in its database role. */
export function differingEndpoint(link: Link, context: PathContext): HopFault | undefined {
  const { graph, results } = context;
  for (const which of ['remote', 'local', 'page'] as const) {
    const answers = link.endpoints.flatMap((endpoint) => {
      const { attempts: [attempt] = [], probe } = results.of(endpoint[which]) ?? {};
      return attempt && endpoint.task
        ? [{ endpoint, task: endpoint.task, path: probe?.path, ...attempt }]
        : [];
    });
    const good =
      answers.find(({ status }) => status !== undefined && status < 400) ??
      answers.find(({ status }) => status !== undefined && status < 500);
    const bad =
      good &&
      answers.find(
        ({ status = 0 }) => status >= 400 && Math.floor(status / 100) > Math.floor(good.status! / 100),
      );
    const primaries = answers.filter(({ role }) => role === 'primary');
    const replica = primaries[0] && answers.find(({ role }) => role === 'replica');
    const odd = bad ?? replica ?? primaries[1];
    if (!odd) continue;
    const usual = bad ? good : primaries[0]!;
    const [own, standard] = [workloadOf(odd.task, graph), workloadOf(usual.task, graph)];
    const difference = bad
      ? `responds to GET ${bad.path} with ${bad.status}, and ${endpointText(usual.endpoint, graph)} with ${usual.status}`
      : `is ${replica ? 'a read-only replica' : 'an independent primary with data of its own'}, and ${endpointText(usual.endpoint, graph)} is a primary`;
    const selects =
      own === standard
        ? ''
        : `; its selector matches both ${referenceTo(idOf(standard))} and ${referenceTo(idOf(own))}`;
    // The clients of a headless Service choose among its endpoints themselves.
    if (!bad && link.target && 'clusterIP' in link.target.spec && link.target.spec.clusterIP === 'None')
      continue;
    // The newer of two workloads is the one that has joined the Service.
    const newer =
      (own.metadata.creationTimestamp ?? '') >= (standard.metadata.creationTimestamp ?? '') ? odd : usual;
    const culprit = own === standard ? odd : newer;
    return {
      reason: 'EndpointsDiffer',
      message: `the endpoints of Service ${link.target?.metadata.name} answer differently: ${endpointText(odd.endpoint, graph)} ${difference}${selects}`,
      at: culprit.task,
      alsoAt: answers
        .filter(({ status, role }) => status === culprit.status && role === culprit.role)
        .map(({ task }) => task),
      origin: idOf(workloadOf(culprit.task, graph)),
      isMild: odd === replica || (which === 'page' && culprit !== odd),
      isSymptom: own === standard && bad !== undefined,
      isAtServer: true,
      inspect: new Remedies(odd.task, graph).inNamespace(
        'List the labels of the tasks',
        'get',
        'tasks',
        '--show-labels',
      ),
    };
  }
  return undefined;
}
