/** Finds why a Service reaches no task: its selector, its target port, or the workload behind it. Pure functions. */
import { isKind, taskLabels } from '../../../api/kinds/health/related.ts';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { Job, Node, type Service, Task } from '../../../api/kinds/resources.ts';
import { closedPortReason } from '../../../api/kinds/tasks/listening-ports.ts';
import { targetPortNumber } from '../../../api/kinds/tasks/target-port.ts';
import { isServing, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { didYouMean, suggestionText } from '../../../api/meta/field-path.ts';
import { isProblem } from '../../../api/meta/health.ts';
import type { Labels } from '../../../api/meta/label-selector.ts';
import { isPublicAddress } from '../../../lib/public-address.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import { maxCandidates, type ObjectGraph } from '../object-graph.ts';
import { type Cause, type Finding, labelsText, leastHealthy } from './finding.ts';
import { Remedies, workloadOf } from './remedies.ts';
import { examineRequests, failsRequests } from './requests.ts';
import { onlyOpenPort } from './tasks.ts';

export const privateAddressReason = 'PrivateAddress';

type ServicePort = NonNullable<Service['spec']['ports']>[number];

export function examineService(service: Service, graph: ObjectGraph): Finding {
  const health = graph.health(service);
  if (health?.reason === 'NoSelector') return {};
  if (health?.reason === 'NoMatchingTasks') return examineSelector(service, graph);
  const related = graph.related(Job, Task);
  const tasks = related.selectedBy(Task, service).filter(({ status }) => !isTerminal(status.phase));
  const ready = tasks.filter(isServing);
  for (const port of ready.length > 0 ? (service.spec.ports ?? []) : []) {
    const causeAt = (task: Task): Cause | undefined => portCause({ service, port, task }, graph);
    if (ready.every(causeAt)) return { cause: causeAt(ready[0]!) };
  }
  if (failsRequests(service, graph)) {
    const job = related.selectedBy(Job, service).find((each) => isProblem(graph.health(each)));
    return job ? { next: workloadOf(job, graph) } : examineRequests(service, ready, graph);
  }
  if (ready.length > 0 && isProblem(health)) return {};
  const backend = leastHealthy(tasks, graph) ?? leastHealthy(related.selectedBy(Job, service), graph);
  return { next: backend && workloadOf(backend, graph) };
}

/** Warns of a load balancer that the internet cannot reach, in a cluster whose machines it can. */
export function privateAddressCause(service: Service, graph: ObjectGraph): Cause | undefined {
  const addresses = (service.status.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
  if (addresses.length === 0 || addresses.some(isPublicAddress)) return undefined;
  const [open] = graph
    .list(Node, service)
    .flatMap(({ metadata, status }) =>
      (status.addresses ?? []).flatMap(({ address }) =>
        isPublicAddress(address) ? { node: metadata.name, address } : [],
      ),
    );
  return (
    open && {
      reason: privateAddressReason,
      message: `Service ${service.metadata.name} has only the private address ${addresses[0]}, which clients on the internet cannot reach, although node ${open.node} has the public address ${open.address}`,
      subject: idOf(service),
      inspect: new Remedies(service, graph).describe(),
    }
  );
}

function portCause(
  { service, port, task }: { service: Service; port: ServicePort; task: Task },
  graph: ObjectGraph,
): Cause | undefined {
  const { targetPort = port.port, protocol } = port;
  const start = `Service ${service.metadata.name} has targetPort ${JSON.stringify(targetPort)}, but task ${task.metadata.name}`;
  const field = new RegExp(`^/spec/ports/${service.spec.ports?.indexOf(port)}/targetPort$`);
  const remedies = new Remedies(service, graph);
  // Suggest the task's open port only if the Service has a single port. Otherwise another Service port may use it.
  const open = service.spec.ports?.length === 1 ? onlyOpenPort(task) : undefined;
  const number = targetPortNumber(task.spec, { targetPort, protocol });
  if (number === undefined) {
    const names = task.spec.containers
      .flatMap(({ ports = [] }) => ports)
      .flatMap((each) => (each.protocol === protocol && each.name) || []);
    const guess = names.length === 1 ? names[0] : didYouMean(`${targetPort}`, names);
    const message = `${start} has no ${protocol} port with that name${suggestionText(guess)}`;
    return { reason: 'PortNotFound', message, fix: remedies.replace(field, targetPort, guess ?? open) };
  }
  const closed = protocol === 'TCP' ? closedPortReason(task, number) : undefined;
  if (!closed) return undefined;
  const { reason, message } = closed;
  if (reason === 'PortNotListening')
    return { reason, message: `${start} ${message}`, fix: remedies.replace(field, targetPort, open) };
  const inspect = new Remedies(task, graph).run("Show the program's command and environment", 'describe');
  return { reason, message: `${start} ${message}; make the program listen on 0.0.0.0`, inspect };
}

function examineSelector(service: Service, graph: ObjectGraph): Finding {
  const { selector = {} } = service.spec;
  const remedies = new Remedies(service, graph);
  const cause = {
    reason: 'NoMatchingTasks',
    message: `the selector ${labelsText(selector)} of Service ${service.metadata.name} matches no task`,
    inspect: remedies.inNamespace('List the labels of the tasks', 'get', 'tasks', '--show-labels'),
  };
  const [best] = [
    ...graph
      .list(Job, service)
      .slice(0, maxCandidates)
      .filter((job) => !isFinished(job)),
    ...graph
      .list(Task, service)
      .slice(0, maxCandidates)
      .filter(({ spec }) => spec.job === undefined),
  ]
    .map((candidate) => ({ candidate, ...nearMiss(service, candidate) }))
    .filter(({ labels }) => Object.keys(labels).length > 0)
    .sort((left, right) => right.score - left.score);
  if (!best) return { cause };
  // A program such as Patroni adds a label like role=master only while it works. Removing that label from the selector
  // would not repair the program, and would later send writes to its replicas.
  const lacksOnlyLabels = Object.entries(best.labels).every(([key, value]) => selector[key] === value);
  if (lacksOnlyLabels && isProblem(graph.health(best.candidate)))
    return { cause, next: workloadOf(best.candidate, graph), isSuspected: true };
  const name = referenceTo(idOf(workloadOf(best.candidate, graph)));
  const [role] = Object.keys(selector).filter((key) => !Object.hasOwn(best.labels, key));
  const tasks = isKind(best.candidate, Job) ? graph.tasksOf(best.candidate) : [];
  if (lacksOnlyLabels && role && tasks.some(({ metadata }) => metadata.labels?.[role] !== undefined))
    return {
      cause: {
        ...cause,
        message: `${cause.message}; the program of ${name} sets the label ${role}, and has given none of its tasks that value`,
      },
    };
  const removed = Object.fromEntries(Object.keys(selector).map((key) => [key, null]));
  return {
    cause: {
      ...cause,
      message: `${cause.message}; the closest is ${name}, with ${labelsText(best.labels)}`,
      fix: remedies.patch(`Select ${name}`, { selector: { ...removed, ...best.labels } }),
    },
  };
}

/** Returns the candidate's labels that resemble the selector, and a score for the resemblance. */
function nearMiss({ metadata, spec }: Service, candidate: Job | Task): { labels: Labels; score: number } {
  const { name } = candidate.metadata;
  const own = taskLabels(candidate);
  const isNamesake = name === metadata.name;
  const similar = new Map<string, string>();
  const different = new Map<string, string>();
  let score = isNamesake ? 2 : 0;
  for (const [key, value] of Object.entries(spec.selector ?? {})) {
    const actual = Object.hasOwn(own, key) ? own[key] : undefined;
    const otherKey = Object.keys(own).find((each) => own[each] === value);
    if (actual !== undefined && didYouMean(value, [actual]) !== undefined) similar.set(key, actual);
    else if (otherKey !== undefined) similar.set(otherKey, value);
    else if (actual !== undefined) different.set(key, actual);
    if (actual === value) score++;
  }
  score += similar.size;
  const labels = score > 0 ? Object.fromEntries([...similar, ...different]) : {};
  const hasOnlyName = isNamesake && Object.keys(labels).length === 0 && jobNameLabel in own;
  return { labels: hasOnlyName ? { [jobNameLabel]: name } : labels, score };
}
