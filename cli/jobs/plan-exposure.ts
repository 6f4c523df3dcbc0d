/**
 * Computes the objects that `gantry expose` writes. The command always writes an Ingress rule. It also writes
 * a Service, unless an existing Service already selects the workload's tasks. Has no side effects.
 */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Ingress, Service } from '../../api/kinds/resources.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { UsageError } from '../../lib/usage-error.ts';

export interface ExposeOptions {
  host: string;
  path?: string;
  port?: string;
  tls?: string;
}

interface ContainerPort {
  name?: string;
  containerPort: number;
  protocol?: string;
}

interface Workload {
  selector?: { matchLabels?: Record<string, string> };
  template?: {
    metadata?: { labels?: Record<string, string> };
    spec: { containers: { ports?: ContainerPort[] }[] };
  };
}

type Spec<T extends { spec?: unknown }> = NonNullable<T['spec']>;
type ServiceSpec = Pick<Service['spec'], 'ports' | 'selector'>;

/**
 * Returns the spec of a new Service for the workload. Throws UsageError if neither the containers nor --port
 * specify a port.
 */
export function serviceFor(workload: AnyObject, { port }: ExposeOptions): ServiceSpec {
  const { selector, template } = workload.spec as Workload;
  if (!template)
    throw new UsageError(`cannot expose ${workload.kind} ${workload.metadata.name}: it has no task template`);
  const ports = containerPorts(workload);
  const found = ports.find((each) => port === undefined || matchesPort(each, port));
  const number = found?.containerPort ?? (/^\d{1,5}$/.test(port ?? '') ? Number(port) : undefined);
  if (number === undefined) {
    const known = ports.map(({ name, containerPort }) => name ?? containerPort).join(', ');
    throw new UsageError(
      port === undefined
        ? 'the containers declare no ports; specify the port that they listen on with --port'
        : `--port ${port}: no such port; the containers declare ${known || 'no ports'}`,
    );
  }
  const labels = selector?.matchLabels ?? { [jobNameLabel]: workload.metadata.name };
  return { selector: labels, ports: [{ port: 80, targetPort: found?.name ?? number }] } as ServiceSpec;
}

function containerPorts({ spec }: AnyObject): ContainerPort[] {
  const containers = (spec as Workload | undefined)?.template?.spec.containers ?? [];
  return containers.flatMap(({ ports = [] }) => ports).filter(({ protocol = 'TCP' }) => protocol === 'TCP');
}

function matchesPort({ name, containerPort }: ContainerPort, port: string): boolean {
  return port === name || port === String(containerPort);
}

/** Returns an existing Service that selects the workload's tasks, preferring one with the workload's name. */
export function serviceOf(workload: AnyObject, services: readonly Service[]): Service | undefined {
  const { selector, template } = workload.spec as Workload;
  const labels = {
    ...(selector?.matchLabels ? {} : { [jobNameLabel]: workload.metadata.name }),
    ...template?.metadata?.labels,
  } as Record<string, string>;
  const leading = services.filter(({ spec }) => {
    const wanted = Object.entries(spec.selector ?? {});
    return wanted.length > 0 && wanted.every(([key, value]) => labels[key] === value);
  });
  return leading.find(({ metadata }) => metadata.name === workload.metadata.name) ?? leading[0];
}

interface Target {
  service: { metadata: { name: string }; spec: ServiceSpec };
  /** The workload whose tasks the Service selects. */
  workload: AnyObject;
}

/**
 * Returns the Service port that --port refers to. The flag may give the name or number of the Service port.
 * It may also give the name or number of the container port that the Service port targets.
 */
function portOf({ service: { metadata, spec }, workload }: Target, wanted: string | undefined): number {
  const ports = spec.ports ?? [];
  if (ports.length === 0) throw new UsageError(`Service ${metadata.name} has no ports`);
  const behind = containerPorts(workload).find((each) => wanted !== undefined && matchesPort(each, wanted));
  const targets = [wanted, behind?.name, behind && String(behind.containerPort)];
  const chosen =
    wanted === undefined
      ? ports[0]
      : (ports.find(({ name, port }) => [name, String(port)].includes(wanted)) ??
        ports.find(({ port, targetPort = port }) => targets.includes(String(targetPort))));
  if (chosen) return chosen.port;
  const known = ports.map(({ name, port }) => name ?? port).join(', ');
  throw new UsageError(`--port ${wanted}: no such port; Service ${metadata.name} has these ports: ${known}`);
}

/**
 * Returns the existing Ingress spec (`known`) with the new rule added. The new rule replaces any rule that
 * has the same host and path. With --tls, the host's TLS entry is replaced too.
 */
export function ingressSpec(
  known: Ingress['spec'],
  target: Target,
  { host, path = '/', port, tls }: ExposeOptions,
): Spec<Ingress> {
  const { name } = target.service.metadata;
  const number = portOf(target, port);
  const added = { path, pathType: 'Prefix', backend: { service: { name, port: { number } } } };
  const { rules = [], tls: certificates = [], ...rest } = known ?? {};
  const old = rules.find((rule) => rule.host === host);
  const paths = [...(old?.http?.paths ?? []).filter((each) => each.path !== path), added];
  const isNamed = certificates.some(
    ({ hosts = [], secretName }) => hosts.includes(host) && secretName === tls,
  );
  const tlsEntries =
    tls === undefined || isNamed
      ? certificates
      : [...certificates.flatMap((each) => withoutHost(each, host)), { hosts: [host], secretName: tls }];
  return {
    ...rest,
    rules: [...rules.filter((rule) => rule !== old), { host, http: { paths } }],
    ...(tlsEntries.length > 0 ? { tls: tlsEntries } : {}),
  };
}

type Tls = NonNullable<Spec<Ingress>['tls']>[number];

/**
 * Removes a host from an entry of an Ingress's `spec.tls`. If no hosts remain, drops the whole entry. An
 * entry with an empty host list would apply to every name in its certificate.
 */
function withoutHost(tls: Tls, host: string): Tls[] {
  const { hosts = [] } = tls;
  if (!hosts.includes(host)) return [tls];
  const others = hosts.filter((each) => each !== host);
  return others.length > 0 ? [{ ...tls, hosts: others }] : [];
}
