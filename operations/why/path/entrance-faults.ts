/** Judges the requests to an Ingress: the proxy's port, its certificate, and what it does to a response. Pure functions. */
import type { Task } from '../../../api/kinds/resources.ts';
import { taskAddress } from '../../../api/kinds/tasks/task-address.ts';
import { hostAndPort } from '../../../lib/ip-address.ts';
import { Remedies } from '../causes/remedies.ts';
import { idOf, nodeIdOf, referenceTo } from '../diagnosis.ts';
import type { Fault } from '../methods/method.ts';
import { policyFault } from './endpoint-faults.ts';
import type { Entrance } from './entrances.ts';
import type { PathContext, PathFinding } from './path-context.ts';
import type { Observation } from './prober.ts';
import { annotationFault } from './proxy-responses.ts';
import { certificateTrouble, successText, troubleIn } from './trouble.ts';

interface Visit extends Observation {
  from: Task;
  /** The proxy that was visited, if the user may see it. */
  proxy: Task | undefined;
  url: string;
}

export function entranceFindings(context: PathContext & { entrances: readonly Entrance[] }): PathFinding[] {
  const { results, proxies } = context;
  return context.entrances.flatMap((entrance) => {
    const all = entrance.checks.flatMap((check): Visit[] => {
      const { host, protocol, serverName = host, path } = check.probe;
      const observation = results.of(check);
      const proxy = proxies.find((each) => taskAddress(each) === host);
      return observation?.attempts[0]
        ? [{ ...observation, from: check.from, proxy, url: `${protocol}://${serverName}${path}` }]
        : [];
    });
    // A task may be kept from the published addresses by its policies, or by NAT. Another proxy is not.
    const fromProxies = all.filter(({ from }) => proxies.includes(from));
    const visits = fromProxies.length > 0 ? fromProxies : all;
    const fault =
      unreachable(entrance, visits, context) ??
      badCertificate(entrance, visits, context) ??
      redirectLoop(entrance, visits, context) ??
      changedResponse(entrance, visits, context);
    const outcomeOf = (visit: Visit): string =>
      troubleIn(visit, { isInside: false })?.text ??
      successText(visit).replace(/ to GET \S+| in \d+ ms/g, '');
    return [...Map.groupBy(visits, (visit) => `${visit.url} ${outcomeOf(visit)}`).values()].map((alike) => ({
      line: `${alike[0]!.url} at ${alike.map(({ probe }) => probe.host).join(', ')} ${outcomeOf(alike[0]!)}`,
      fault,
    }));
  });
}

function proxyText({ proxy, probe }: Visit): string {
  return `the ingress proxy ${proxy ? `on node ${proxy.spec.nodeName} ` : ''}at ${hostAndPort(probe.host, probe.port!)}`;
}

function faultAt({ ingress }: Entrance, { graph }: PathContext): Pick<Fault, 'at' | 'origin' | 'inspect'> {
  return { at: ingress, origin: idOf(ingress), inspect: new Remedies(ingress, graph).describe() };
}

function unreachable(entrance: Entrance, visits: readonly Visit[], context: PathContext): Fault | undefined {
  // Plain HTTP may be closed on purpose if the host has TLS.
  const used = visits.filter(
    ({ probe }) => probe.port === Math.max(...visits.map((each) => each.probe.port!)),
  );
  const hasAnswer = ({ attempts }: Visit): boolean => attempts[0]!.status !== undefined;
  for (const visit of used) {
    const { from, probe, proxy, attempts } = visit;
    const trouble = troubleIn(visit, { isInside: false });
    const isFromProxy = context.proxies.includes(from);
    // A request that hangs after the handshake may be waiting for the backend.
    if (!trouble || (attempts[0]!.failure?.step ?? 'Request') === 'Request' || trouble.isMild) continue;
    if (!isFromProxy && (!used.some(hasAnswer) || policyFault(from, probe.host, probe.port!, context.graph)))
      continue;
    const why =
      trouble.place === 'Connect'
        ? ', so a firewall (packet filter) or the network keeps visitors from it'
        : ', so it hangs or is frozen';
    return {
      reason: 'ProxyUnreachable',
      message: `${proxyText(visit)} ${trouble.text} from node ${from.spec.nodeName}${why}`,
      certainty: isFromProxy ? 'Known' : 'Suspected',
      ...faultAt(entrance, context),
      ...(proxy && { origin: nodeIdOf(proxy) }),
    };
  }
  return undefined;
}

function badCertificate(
  entrance: Entrance,
  visits: readonly Visit[],
  context: PathContext,
): Fault | undefined {
  const { ingress } = entrance;
  // The status of the Ingress names the Secret's fault more exactly.
  if (/Certificate|Secret/.test(context.subject.cause?.reason ?? '')) return undefined;
  for (const visit of visits) {
    const trouble = certificateTrouble(visit, { checksName: true });
    const secret = ingress.spec?.tls?.find(({ hosts }) =>
      hosts?.includes(visit.probe.serverName ?? ''),
    )?.secretName;
    // Without a Secret, the proxy presents its own certificate on purpose.
    if (!trouble || !secret) continue;
    return {
      reason: trouble.reason,
      message: `${proxyText(visit)} ${trouble.text}; ${referenceTo(idOf(ingress))} uses Secret ${secret}`,
      certainty: trouble.isMild ? 'Suspected' : 'Known',
      ...faultAt(entrance, context),
      origin: { apiVersion: 'v1', kind: 'Secret', namespace: ingress.metadata.namespace!, name: secret },
    };
  }
  return undefined;
}

function redirectLoop(entrance: Entrance, visits: readonly Visit[], context: PathContext): Fault | undefined {
  const next = new Map(
    visits.map(({ url, attempts }) => [url, attempts[0]!.status! < 400 ? attempts[0]!.location : undefined]),
  );
  const looping = visits.find(({ url }) => next.get(url) === url || next.get(next.get(url) ?? '') === url);
  if (!looping) return undefined;
  const {
    url,
    attempts: [attempt],
  } = looping;
  const observed = `${url} is in a redirect loop: it responds with ${attempt!.status} to ${next.get(url)}${next.get(url) === url ? '' : ', which redirects back'}`;
  const explained = annotationFault(entrance.ingress, { status: attempt!.status!, observed }, context);
  return {
    message: observed,
    ...faultAt(entrance, context),
    ...explained,
    reason: 'RedirectLoop',
    certainty: 'Known',
    isSymptom: !explained,
  };
}

/** Finds a failure that the proxy adds, because no endpoint responds in that way to the same request. */
function changedResponse(
  entrance: Entrance,
  visits: readonly Visit[],
  context: PathContext,
): Fault | undefined {
  for (const visit of visits) {
    const { status = 0, location = '' } = visit.attempts[0]!;
    const direct = entrance.backend.endpoints.map(({ local, page }) => {
      const check = [local, page].find((each) => each?.probe.path === visit.probe.path);
      return context.results.of(check)?.attempts[0]?.status;
    });
    const isUpgrade = location === visit.url.replace('http:', 'https:');
    if (status < 300 || isUpgrade || direct.some((each) => each === undefined || each === status)) continue;
    const observed = `${proxyText(visit)} responds to ${visit.url} with ${status}${location && ` to ${location}`}, while its endpoints respond with ${direct[0]}`;
    const explained = annotationFault(entrance.ingress, { status, observed }, context);
    if (explained) return explained;
    if (status >= 500)
      return {
        reason: 'ProxyError',
        message: observed,
        certainty: 'Known',
        isSymptom: true,
        ...faultAt(entrance, context),
      };
  }
  return undefined;
}
