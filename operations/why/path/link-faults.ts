/** Finds the first hop of each link that fails, and decides how much that matters. Pure functions. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { Service, Task } from '../../../api/kinds/resources.ts';
import { taskAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { familyOf, hostAndPort } from '../../../lib/ip-address.ts';
import { Remedies, templateRemedies, workloadOf } from '../causes/remedies.ts';
import { faultOf, isDirect } from '../dependencies/connection-checks.ts';
import { isHostSecret, jobOf, serversOf, targetText } from '../dependencies/connections.ts';
import { isNamedIn } from '../dependencies/dependencies.ts';
import { idOf, nodeIdOf, referenceTo } from '../diagnosis.ts';
import { errorsIn, isLookupError, isNetworkError, mentions } from '../log-errors.ts';
import type { Fault } from '../methods/method.ts';
import type { ObjectGraph } from '../object-graph.ts';
import {
  clientName,
  differingEndpoint,
  endpointFault,
  policyFault,
  targetName,
  troubleOf,
} from './endpoint-faults.ts';
import type { Link } from './links.ts';
import { lookupFailure, slowLookup, wrongAddress } from './name-faults.ts';
import { type HopFault, type PathContext, type PathFinding, taskText } from './path-context.ts';
import { successText, type Trouble } from './trouble.ts';

const certificateError = /certificate|x509|\bCERT_|self.signed|UNABLE_TO_VERIFY/i;

export function linkFindings(context: PathContext): PathFinding[] {
  const tested = context.links.filter(({ named, endpoints, client }) =>
    [named, ...endpoints.map((each) => (client ? each.remote : each.local))].some((check) =>
      context.results.of(check),
    ),
  );
  const hops = new Map(tested.map((link) => [link, firstFailure(link, context)]));
  const clients = [
    ...Map.groupBy(
      tested.filter(({ connection, isNeighbor }) => connection && !isNeighbor),
      ({ client }) => client!.metadata.uid,
    ).values(),
  ];
  return [
    ...tested.flatMap((link) => {
      const hop = hops.get(link);
      const own = hop && weighed(hop, link, context);
      const fault = link.isNeighbor ? ofNeighbor(own) : own;
      return linesOf(link, hop, context).map((line) => ({ line, fault }));
    }),
    ...clients.flatMap((links) =>
      links.some((link) => hops.get(link)) ? [] : stuckFindings(links, context),
    ),
  ];
}

/** Nothing shows that the object needs its neighbor, so the neighbor's fault is only a hint. */
function ofNeighbor(fault: Fault | undefined): Fault | undefined {
  return fault?.certainty === 'Known' && !fault.isRisk
    ? { ...fault, certainty: 'Suspected', isRisk: true }
    : undefined;
}

function errorsOf({ client, connection }: Link, { graph }: PathContext): string[] {
  return client && connection ? errorsIn(graph.logOf(client)) : [];
}

function namedTrouble(link: Link, context: PathContext): Trouble | undefined {
  const { named, speech, endpoints, connection } = link;
  const hasCertificate = context.results.of(named)?.attempts.some(({ certificate }) => certificate);
  return troubleOf(link, named, context, {
    isInside: endpoints.length > 0,
    checksName:
      !speech.isGuessed && ['https', 'tls'].includes(speech.protocol) && connection?.basis !== 'observed',
    distrusts:
      Boolean(hasCertificate) && errorsOf(link, context).some((error) => certificateError.test(error)),
  });
}

function firstFailure(link: Link, context: PathContext): HopFault | undefined {
  const { graph, results } = context;
  const { client, connection, named } = link;
  const observation = results.of(named);
  const trouble = namedTrouble(link, context);
  const resolution = client &&
    connection &&
    observation?.lookup && { client, connection, lookup: observation.lookup };
  const hasFailed = trouble?.place === 'Connect' || observation?.lookup?.failure;
  const outcome = trouble?.isMild ? undefined : trouble?.text;
  const atName = resolution && (lookupFailure(resolution, graph) ?? wrongAddress(resolution, outcome, graph));
  // A resolver that is down comes before whatever else is wrong with the Service.
  const isResolver = observation?.lookup?.failure === 'NoResponse' || atName?.reason === 'WrongAddress';
  const known = hasFailed && !isResolver ? fromObjects(link, context) : undefined;
  if (known) return known;
  const later = [
    atName,
    trouble?.reason.startsWith('Certificate') ? atTarget(link, trouble, context) : undefined,
    endpointFault(link, context),
    trouble && atTarget(link, trouble, context),
    differingEndpoint(link, context),
    resolution && slowLookup(resolution, observation.lagMs, graph),
  ].filter((each) => !!each);
  return later.find(({ isMild }) => !isMild) ?? later[0];
}

/** Returns what the objects say about a link whose probe has failed, such as a Service without tasks. */
function fromObjects(link: Link, { graph }: PathContext): HopFault | undefined {
  const { cause, next, type } = (link.connection && faultOf(link.connection, graph)) ?? {};
  if (!cause || (type === 'Impaired' && link.endpoints.length > 0)) return undefined;
  const { reason, message, subject, inspect } = cause;
  const client = link.client!;
  return {
    reason,
    message,
    at: next ?? client,
    origin: subject ?? idOf(workloadOf(client, graph)),
    isSymptom: type !== 'Unreachable',
    inspect: next ? new Remedies(next, graph).run('Find out why it is down', 'why') : inspect,
  };
}

/** Judges trouble that the endpoints do not explain: at an outside server, or at the address of a Service. */
function atTarget(link: Link, trouble: Trouble, context: PathContext): HopFault | undefined {
  const { graph, results } = context;
  const { target, endpoints, named } = link;
  const [client, connection] = [link.client!, link.connection!];
  const { reason, isMild, address, place } = trouble;
  const isSecret = isHostSecret(connection);
  const text =
    isSecret && reason === 'CertificateNameMismatch'
      ? 'presents a TLS certificate for another name'
      : trouble.text;
  const start = `${taskText(client)} connects to ${targetName(link)}`;
  const where =
    isSecret || (address === connection.host && !target)
      ? ''
      : ` at ${hostAndPort(address, named!.probe.port!)}`;
  const service = target && isKind(target, Service) ? target : undefined;
  const inspect = new Remedies(target ?? client, graph).describe();
  const server = endpoints[0]?.task;
  if (server && reason.startsWith('Certificate'))
    return {
      reason,
      isMild,
      message: `${start}, which ${text}`,
      at: server,
      origin: idOf(workloadOf(server, graph)),
      inspect,
    };
  if (service && endpoints.length > 0 && !isDirect(service)) {
    if (
      place === 'Server' ||
      (place === 'Silence' && isMild) ||
      endpoints.some(({ remote }) => !results.of(remote) || troubleOf(link, remote, context))
    )
      return undefined;
    const isLocal = service.spec.internalTrafficPolicy === 'Local';
    const why = isLocal
      ? 'the Service has internalTrafficPolicy Local, which needs an endpoint on the same node'
      : `the forwarding rules or a firewall (packet filter) on node ${client.spec.nodeName} do not pass the Service's address`;
    const message = `${start}, which${where} ${text}, although its endpoints respond directly; ${why}`;
    return {
      reason: 'ServiceNotForwarded',
      isMild,
      message,
      at: client,
      origin: isLocal ? idOf(service) : nodeIdOf(client),
      inspect,
    };
  }
  const holder = graph
    .list(Task, client)
    .find((task) => taskAddresses(task).includes(address) && task.spec.hostNetwork === false);
  const isOutside = !target || service?.spec.type === 'ExternalName';
  const denial =
    place === 'Connect' && isOutside && policyFault(client, holder ?? address, named!.probe.port!, graph);
  if (denial)
    return { ...denial, at: client, message: `${start}, but ${denial.message}; the connection times out` };
  const note = service?.spec.externalName
    ? `; the Service is an alias (ExternalName) for ${service.spec.externalName}`
    : !target && !holder && familyOf(connection.host ?? '') && place === 'Connect'
      ? '; no Service or task of the namespace has that address, so it is outside or out of date'
      : '';
  return {
    reason,
    isMild,
    message: `${start}, which${where} ${text}${note}`,
    at: client,
    origin: idOf(target ?? workloadOf(client, graph)),
    inspect,
  };
}

/** Settings often hold addresses that the program never uses, so a failed probe alone blames nothing. */
function weighed(
  { isMild, isAtServer, ...hop }: HopFault,
  link: Link,
  context: PathContext,
): Fault | undefined {
  const { subject, graph, results } = context;
  const { connection } = link;
  const { cause, chain } = subject;
  // The trace has followed this Service already, and knows why it has no task.
  if (hop.reason === 'NoEndpoints' && chain.some(({ metadata }) => metadata.uid === hop.at.metadata.uid))
    return undefined;
  const errors = errorsOf(link, context);
  const isTroubled = cause !== undefined || errors.length > 0;
  const addresses = results.of(link.named)?.lookup?.addresses ?? [];
  const isLogged = errors.some(
    (error) => isNamedIn(error, connection!, graph) || addresses.some((each) => mentions(error, each)),
  );
  const isObserved = connection !== undefined && isObservedBy(link, graph);
  if (connection && !isLogged && !isObserved && !isDeclared(link, graph)) {
    const fits = /^(NameNotFound|ServiceNotFound)$/.test(hop.reason) ? isLookupError : isNetworkError;
    return !isMild && errors.some(fits) ? { ...hop, certainty: 'Suspected' } : undefined;
  }
  // The list of observed connections only grows, and a setting may have changed since the task started.
  const isCurrent =
    isTroubled || isAtServer || !connection || (isObserved && connection.basis !== 'observed');
  // A server on a busy node can miss the probe's timeout. If it really hung, its client would log a timeout too.
  const isContradicted = hop.reason === 'NotResponding' && errors.length > 0 && !errors.some(isNetworkError);
  if (isContradicted && cause) return { ...hop, certainty: 'Suspected' };
  if (!isMild) return { ...hop, certainty: 'Known', isRisk: !isCurrent };
  const isFelt = connection ? errors.some(isNetworkError) : cause !== undefined;
  if (isFelt && !hop.isSymptom && !isAtServer && !hop.reason.startsWith('Certificate'))
    return { ...hop, certainty: 'Known' };
  return isTroubled || !hop.isSymptom ? { ...hop, certainty: 'Suspected', isRisk: !isTroubled } : undefined;
}

/** Returns whether the agents have seen the client, or another task of its job, make this connection. */
function isObservedBy({ client, connection, target }: Link, graph: ObjectGraph): boolean {
  const job = jobOf(client!, graph);
  const { namespace, name } = target?.metadata ?? {
    namespace: client!.metadata.namespace,
    name: connection!.host,
  };
  return (job ? graph.tasksOf(job) : [client!]).some(({ status }) =>
    status.connectedServices?.some(
      (each) =>
        each.name === name && each.namespace === namespace && each.port === (connection!.port ?? each.port),
    ),
  );
}

function isDeclared({ client, target }: Link, graph: ObjectGraph): boolean {
  const after = jobOf(client!, graph)?.spec.after ?? [];
  return serversOf({ target }, graph).some(({ metadata }) => after.some(({ job }) => job === metadata.name));
}

function linesOf(link: Link, hop: HopFault | undefined, context: PathContext): string[] {
  const { results, graph } = context;
  const { client, connection, named, endpoints, target } = link;
  const from = !client ? '' : `${link.route ? clientName(link) : `task ${client.metadata.name}`} -> `;
  const start = `${from}${connection ? targetText(connection) : `Service ${target?.metadata.name}`}`;
  const observation = results.of(named);
  if (observation?.lookup?.failure) return [`${start}: the name does not resolve`];
  const parts = endpoints.flatMap(({ task, address, remote, local }) => {
    const check = client ? remote : local;
    const own = results.of(check);
    const name = task ? `${task.metadata.name} of ${referenceTo(idOf(workloadOf(task, graph)))}` : address;
    return own ? [`${start} -> ${name} ${troubleOf(link, check, context)?.text ?? successText(own)}`] : [];
  });
  const trouble = namedTrouble(link, context);
  const text =
    trouble?.reason === 'CertificateNameMismatch' ? 'has a certificate for another name' : trouble?.text;
  const whole = observation && `${start} ${text ?? successText(observation)}`;
  if (!whole)
    return client && !hop ? [`${start}: ${parts.length} of ${parts.length} tested endpoints respond`] : parts;
  return hop && parts.length > 0 ? [whole, ...parts] : [whole];
}

/** Reports the program's own connections that get no response, although the probes of its links succeed. */
function stuckFindings(links: readonly Link[], context: PathContext): PathFinding[] {
  const { results, graph } = context;
  const client = links[0]!.client!;
  const [stuck] = results.reportOf(client)?.stuck ?? [];
  if (!stuck) return [];
  const errors = errorsOf(links[0]!, context);
  const current = links.find(({ named }) =>
    results.of(named)?.attempts.some(({ address }) => address === stuck.address),
  );
  const replaced = links.find(({ named, endpoints }) =>
    [named?.probe, ...endpoints].some((each) => each?.port === stuck.port),
  );
  const place = hostAndPort(stuck.address, stuck.port);
  const message = current
    ? `the open connections of ${taskText(client)} to ${targetName(current)} get no response, although new connections work`
    : `${taskText(client)} keeps ${stuck.isEstablished ? 'sending' : 'connecting'} to ${place}, which does not respond${replaced ? `; ${targetName(replaced)} has another address and works, so the program uses a stale address` : ''}`;
  const isLogged = errors.some(isNetworkError);
  const fault: Fault = {
    reason: 'StaleConnection',
    message,
    certainty: 'Suspected',
    at: client,
    origin: idOf(workloadOf(client, graph)),
    fix:
      current && stuck.isEstablished
        ? templateRemedies(client, graph)?.run(
            'Restart the tasks, so that they connect again',
            'rollout restart',
          )
        : undefined,
  };
  return [
    {
      line: message,
      fault: isLogged || (context.subject.cause && (current ?? replaced)) ? fault : undefined,
    },
  ];
}
