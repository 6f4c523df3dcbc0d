/** Finds what a job or task connects to: from its settings, its sockets, its log and `spec.after`. Pure functions. */
import { isKind, taskLabels } from '../../../api/kinds/health/related.ts';
import { ConfigMap, Job, Secret, Service, Task } from '../../../api/kinds/resources.ts';
import {
  type Address,
  addressesIn,
  addressesInSettings,
  clusterNamesOf,
} from '../../../api/kinds/tasks/setting-addresses.ts';
import { isServing, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { type Setting, settingsOf } from '../../../api/kinds/tasks/task-settings.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import { mapValues } from '../../../lib/maps.ts';
import type { ObjectId } from '../diagnosis.ts';
import { isLookupError, isNetworkError } from '../log-errors.ts';
import { maxCandidates, type ObjectGraph } from '../object-graph.ts';

export interface Connection extends Partial<Address> {
  /** A job stands for its tasks if it has none. */
  from: Task | Job;
  /** Unset if the host is outside the cluster, or missing. */
  target?: Service | Job | undefined;
  /** The Service that the host must name, if it does not exist. */
  missing?: ObjectId | undefined;
  basis: Setting | 'observed' | 'log' | 'spec.after';
}

export const jobOf = (from: Task | Job, graph: ObjectGraph): Job | undefined =>
  isKind(from, Job) ? from : graph.ownerOf(from, [Job]);

export function decodedData(object: KubeObject): Record<string, string> {
  const { data = {} } = object as Secret | ConfigMap;
  if (!isKind(object, Secret)) return data;
  return mapValues(data, (value) => Buffer.from(value, 'base64').toString());
}

export function settingsIn(from: Task | Job, graph: ObjectGraph): Setting[] {
  return settingsOf(isKind(from, Job) ? from.spec.template.spec : from.spec, ({ kind, name }) => {
    const object = graph.get<KubeObject>(kind === 'Secret' ? Secret : ConfigMap, from, name);
    return object && decodedData(object);
  });
}

/** `errors` are those in the log of `from`. Connections to its own job are left out. */
export function connectionsOf(from: Task | Job, errors: readonly string[], graph: ObjectGraph): Connection[] {
  const job = jobOf(from, graph);
  const resolved = (address: Address & { isExplicit: boolean }, basis: Connection['basis']): Connection[] => {
    const found = resolve(address.host, from, graph);
    return found.target || address.isExplicit
      ? [{ from, host: address.host, port: address.port, basis, ...found }]
      : [];
  };
  const observed = isKind(from, Task) ? (from.status.connectedServices ?? []) : [];
  const addressed = [
    ...addressesInSettings(settingsIn(from, graph)).flatMap((each) => resolved(each, each.setting)),
    ...observed.flatMap(({ namespace, name, port }) =>
      resolved({ host: `${name}.${namespace}.svc`, port, isExplicit: true }, 'observed'),
    ),
    ...errors
      .filter(isNetworkError)
      .flatMap(addressesInError)
      .flatMap((each) => resolved(each, 'log')),
  ].filter((each) => !job || !leadsTo(job, each, graph));
  const declared = (job?.spec.after ?? [])
    .flatMap((entry) => graph.get(Job, from, entry.job) ?? [])
    .filter((other) => !addressed.some((each) => serversOf(each, graph).includes(other)))
    .map((target): Connection => ({ from, target, basis: 'spec.after' }));
  const byTarget = Map.groupBy(addressed, ({ target, missing, host }) => target ?? missing?.name ?? host);
  const distinct = [...byTarget.values()].flatMap((all) => {
    const port = all.find((each) => each.port)?.port;
    return [...Map.groupBy(all, (each) => each.port ?? port)].map(([port, [first]]) => ({ ...first!, port }));
  });
  return [...distinct, ...declared];
}

/**
 * Returns whether the job is at the other end. A program such as Patroni adds a label like role=master to its tasks
 * only while it works, so a Service that selects nothing else also counts if it needs just one such label more.
 */
function leadsTo(job: Job, connection: Pick<Connection, 'target'>, graph: ObjectGraph): boolean {
  const { target } = connection;
  const servers = serversOf(connection, graph);
  if (servers.length > 0 || !target || !isKind(target, Service)) return servers.includes(job);
  if (target.metadata.namespace !== job.metadata.namespace) return false;
  const backends = backendsOf(connection, graph);
  if (backends.length > 0) return backends.some((task) => jobOf(task, graph) === job);
  const labels = taskLabels(job);
  const selector = Object.entries(target.spec.selector ?? {});
  const others = selector.filter(([key, value]) => labels[key] !== value);
  const isNamesake = `${target.metadata.name}-`.startsWith(`${job.metadata.name}-`);
  return isNamesake && selector.length > 1 && others.length === 1 && !Object.hasOwn(labels, others[0]![0]);
}

const firstEphemeralPort = 32_768;

/** The host follows these words in the messages of common resolvers. */
const unresolvedHost =
  /(?:ENOTFOUND|EAI_AGAIN|lookup|bad address|host name|resolve host:|HostException:) ["']?([\w.-]+)/;

function addressesInError(error: string): (Address & { isExplicit: boolean })[] {
  const host = isLookupError(error) ? unresolvedHost.exec(error)?.[1]?.toLowerCase() : undefined;
  return [
    // Errors also name the DNS server and the program's own clients, which are no dependencies.
    ...addressesIn(error).flatMap((each) =>
      each.port === 53 || (each.port ?? 0) >= firstEphemeralPort ? [] : { ...each, isExplicit: false },
    ),
    ...(host && !/^(failed|for|of)$/.test(host) ? [{ host, isExplicit: true }] : []),
  ];
}

function resolve(host: string, from: Task | Job, graph: ObjectGraph): Pick<Connection, 'target' | 'missing'> {
  if (familyOf(host)) return { target: ownerOfAddress(host, from, graph) };
  const { hostAliases = [] } = isKind(from, Job) ? from.spec.template.spec : from.spec;
  if (hostAliases.some(({ hostnames }) => hostnames?.includes(host))) return {};
  const names = clusterNamesOf(host, from.metadata.namespace ?? '');
  for (const { kind, namespace, name } of names) {
    const place = { ...from, metadata: { namespace, name } };
    const target = kind === 'Job' ? graph.get(Job, place, name) : graph.get(Service, place, name);
    if (target) return { target };
    const isInternal = !host.includes('.') || /\.svc(\.cluster\.local)?$/.test(host);
    if (isInternal && graph.isMissing(Service, place, name))
      return { missing: { apiVersion: Service.apiVersion, kind, namespace, name } };
  }
  return {};
}

function ownerOfAddress(address: string, from: KubeObject, graph: ObjectGraph): Service | undefined {
  const services = graph.list(Service, from).slice(0, maxCandidates);
  const hasAddress = ({ spec, status }: Task): boolean =>
    spec.hostNetwork === false && Boolean(status.addresses?.includes(address));
  return services.find((target) =>
    target.spec.clusterIP === 'None'
      ? backendsOf({ target }, graph).some(hasAddress)
      : target.spec.clusterIP === address,
  );
}

/** Returns the jobs at the other end. */
export function serversOf({ target }: Pick<Connection, 'target'>, graph: ObjectGraph): Job[] {
  if (!target) return [];
  return isKind(target, Job) ? [target] : graph.related(Job).selectedBy(Job, target);
}

/** Returns the tasks at the other end that have not terminated, the ready ones first. */
export function backendsOf({ target }: Pick<Connection, 'target'>, graph: ObjectGraph): Task[] {
  if (!target) return [];
  const tasks = isKind(target, Job) ? graph.tasksOf(target) : graph.related(Task).selectedBy(Task, target);
  return [
    ...tasks.filter(isServing),
    ...tasks.filter((task) => !isServing(task) && !isTerminal(task.status.phase)),
  ];
}

export function basisText({ basis }: Connection): string {
  if (typeof basis === 'string') return basis === 'log' ? 'named in the log' : basis;
  const { type, name, source } = basis;
  if (type === 'command') return `the command of container ${name}`;
  return source ? `${name} in ${source.kind} ${source.name}` : name;
}

/** A host that is known only from a Secret is part of its value, and so is not shown. */
export function isHostSecret({ target, basis }: Connection): boolean {
  return !target && typeof basis !== 'string' && basis.source?.kind === 'Secret';
}

/** Names the other end. */
export function targetText(connection: Connection): string {
  const { target, host, port } = connection;
  if (target) return `${target.kind === Job.kind ? 'job' : 'Service'} ${target.metadata.name}`;
  if (isHostSecret(connection)) return 'a host';
  return port ? `${host}:${port}` : `${host}`;
}
