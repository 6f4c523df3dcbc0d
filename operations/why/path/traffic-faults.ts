/** Judges the requests of real visitors, which show what no probe can: other paths, methods and sources. Pure functions. */
import { isKind } from '../../../api/kinds/health/related.ts';
import { Ingress, Service, Task } from '../../../api/kinds/resources.ts';
import { taskAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { Remedies, workloadOf } from '../causes/remedies.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import type { Fault } from '../methods/method.ts';
import type { Entrance } from './entrances.ts';
import { type PathContext, type PathFinding, taskText } from './path-context.ts';
import { type LoggedRequest, logSeconds } from './proxy-log.ts';
import { annotationFault, isRecentlyChanged } from './proxy-responses.ts';

const minRequests = 3;
/** The share of all requests from which the proxy's own responses are a fault, and not a few unwanted visitors. */
const minShare = 0.2;
/** How much higher an endpoint's share of failures must be than that of another. */
const minGap = 0.5;

/** A fault that none of this many latest requests has met is over. */
const lastRequests = 12;

const period = `in the last ${logSeconds} s`;

export function trafficFindings(
  logged: readonly LoggedRequest[],
  context: PathContext & { entrances: readonly Entrance[] },
): PathFinding[] {
  const [ingress] = context.routes;
  const checks = context.entrances.flatMap((each) => each.checks);
  const isProbe = ({ client, path }: LoggedRequest): boolean =>
    checks.some(
      ({ from, probe }) => probe.path === path && taskAddresses(from).some((each) => client.endsWith(each)),
    );
  const requests = logged.filter((each) => !isProbe(each)).sort((left, right) => left.timeMs - right.timeMs);
  if (!ingress || !isKind(ingress, Ingress) || requests.length === 0) return [];
  const lines = [...Map.groupBy(requests, ({ task }) => task)]
    .slice(0, 6)
    .map(
      ([task, own]) =>
        `${period}, ${task ? `task ${task}` : 'the proxy itself'} responded to visitors with ${countsText(own)}`,
    );
  const faults = [ownResponses(ingress, requests, context), unevenEndpoint(ingress, requests, context)];
  return [...lines.map((line) => ({ line })), ...faults.flatMap((fault) => (fault ? [{ fault }] : []))];
}

function byStatus(requests: readonly LoggedRequest[]): [status: number, LoggedRequest[]][] {
  return [...Map.groupBy(requests, ({ status }) => status)].sort(
    ([, left], [, right]) => right.length - left.length,
  );
}

function countsText(requests: readonly LoggedRequest[]): string {
  return byStatus(requests)
    .slice(0, 4)
    .map(([status, { length }]) => `${status} (${length}×)`)
    .join(', ');
}

function ownResponses(
  ingress: Ingress,
  requests: readonly LoggedRequest[],
  context: PathContext,
): Fault | undefined {
  // `SC` means that the backend has no endpoint, or refuses connections, which the links show.
  const isOwn = ({ status, task, ending }: LoggedRequest): boolean =>
    status >= 300 && !/^[sS]C/.test(ending) && (task === undefined || /^(P|L|sH|SH)/.test(ending));
  for (const [status, own] of byStatus(requests.filter(isOwn))) {
    const hasEnded = !requests.slice(-lastRequests).some((each) => own.includes(each));
    if (hasEnded || own.length < minRequests || own.length < minShare * requests.length) continue;
    const after = status === 504 ? ` after waiting ${own[0]!.ms} ms for the backend` : '';
    const observed = `the ingress proxy itself responded to ${own.length} of ${requests.length} requests ${period} with ${status}${after}`;
    // A few unwanted visitors do not explain it if the proxy now rejects every client.
    const isTotal =
      own.length >= lastRequests && requests.slice(-lastRequests).every((each) => own.includes(each));
    if (own.every(({ hasRule }) => hasRule)) {
      const explained = annotationFault(ingress, { status, observed }, context);
      if (explained) return isTotal && status !== 504 ? { ...explained, certainty: 'Known' } : explained;
    } else if (status === 404 && isRecentlyChanged(ingress, 'spec', context.graph.nowMs)) {
      const rules = (ingress.spec?.rules ?? []).flatMap(({ host = '', http }) =>
        (http?.paths ?? []).map(({ path = '/', pathType }) => `${host}${path} (${pathType})`),
      );
      // Only the first segment of a visitor's path is shown, because the rest can be private.
      const start = /^\/[\w.-]{0,40}/.exec(own[0]!.path)?.[0] ?? '/';
      return {
        reason: 'NoMatchingRule',
        message: `${observed}, because no rule matches their host and path, which begins with ${start}; ${referenceTo(idOf(ingress))} has only ${rules.slice(0, 4).join(', ')}`,
        certainty: isTotal ? 'Known' : 'Suspected',
        at: ingress,
        origin: idOf(ingress),
        inspect: new Remedies(ingress, context.graph).run('See when it was changed', 'history'),
      };
    }
  }
  return undefined;
}

function unevenEndpoint(
  ingress: Ingress,
  requests: readonly LoggedRequest[],
  { graph, links }: PathContext,
): Fault | undefined {
  for (const service of new Set(
    links.flatMap(({ route, target }) => (route && target && isKind(target, Service) ? [target] : [])),
  )) {
    const byTask = Map.groupBy(requests, ({ task }) => task);
    const endpoints = graph
      .related(Task)
      .selectedBy(Task, service)
      .filter(isServing)
      .map((task) => {
        const own = byTask.get(task.metadata.name) ?? [];
        const failed = own.filter(({ status }) => status >= 400);
        return { task, own, failed, share: failed.length / own.length };
      })
      .filter(({ own }) => own.length >= minRequests)
      .sort((left, right) => left.share - right.share);
    const [best, worst] = [endpoints[0], endpoints.at(-1)];
    if (
      !best ||
      !worst ||
      worst.share - best.share < minGap ||
      worst.own.slice(-minRequests).every(({ status }) => status < 400)
    )
      continue;
    const [usual, odd] = [workloadOf(best.task, graph), workloadOf(worst.task, graph)];
    const selects =
      usual === odd
        ? ''
        : `; its selector matches both ${referenceTo(idOf(usual))} and ${referenceTo(idOf(odd))}`;
    return {
      reason: 'EndpointsDiffer',
      message: `the endpoints of Service ${service.metadata.name} answer differently: ${period}, ${taskText(worst.task)} failed ${worst.failed.length} of ${worst.own.length} requests with ${byStatus(worst.failed)[0]![0]}, and task ${best.task.metadata.name} ${best.failed.length} of ${best.own.length}${selects}`,
      certainty: 'Known',
      at: worst.task,
      alsoAt: endpoints.filter(({ share }) => share - best.share >= minGap).map(({ task }) => task),
      origin: idOf(odd),
      isSymptom: usual === odd,
      inspect:
        usual === odd
          ? new Remedies(worst.task, graph).run("Read the task's log", 'logs')
          : new Remedies(ingress, graph).inNamespace(
              'List the labels of the tasks',
              'get',
              'tasks',
              '--show-labels',
            ),
    };
  }
  return undefined;
}
