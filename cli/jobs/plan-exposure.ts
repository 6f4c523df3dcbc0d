/** What `gantry expose` makes: the Service of a workload, where none leads to its tasks, and the rule of an Ingress. Pure. */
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

/** The Service to be made; throws UsageError when nobody says on which port the tasks listen. */
export function serviceFor(workload: AnyObject, { port }: ExposeOptions): ServiceSpec {
  const { selector, template } = workload.spec as Workload;
  if (!template) throw new UsageError(`${workload.kind} ${workload.metadata.name} has no tasks of its own`);
  const ports = containerPorts(workload);
  const found = ports.find((each) => port === undefined || isCalled(each, port));
  const number = found?.containerPort ?? (/^\d{1,5}$/.test(port ?? '') ? Number(port) : undefined);
  if (number === undefined) {
    const known = ports.map(({ name, containerPort }) => name ?? containerPort).join(', ');
    throw new UsageError(
      port === undefined
        ? 'its containers name no port: say on which one they listen with --port'
        : `--port ${port}: its containers have ${known || 'no ports'}`,
    );
  }
  const labels = selector?.matchLabels ?? { [jobNameLabel]: workload.metadata.name };
  return { selector: labels, ports: [{ port: 80, targetPort: found?.name ?? number }] } as ServiceSpec;
}

function containerPorts({ spec }: AnyObject): ContainerPort[] {
  const containers = (spec as Workload | undefined)?.template?.spec.containers ?? [];
  return containers.flatMap(({ ports = [] }) => ports).filter(({ protocol = 'TCP' }) => protocol === 'TCP');
}

function isCalled({ name, containerPort }: ContainerPort, port: string): boolean {
  return port === name || port === String(containerPort);
}

/** The Service that leads to the tasks already: that of the same name first. */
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
  /** Whose tasks are behind the service. */
  workload: AnyObject;
}

/** By its own name or number, or by what the containers call the port that it leads to. */
function portOf({ service: { metadata, spec }, workload }: Target, wanted: string | undefined): number {
  const ports = spec.ports ?? [];
  if (ports.length === 0) throw new UsageError(`Service ${metadata.name} has no ports`);
  const behind = containerPorts(workload).find((each) => wanted !== undefined && isCalled(each, wanted));
  const targets = [wanted, behind?.name, behind && String(behind.containerPort)];
  const chosen =
    wanted === undefined
      ? ports[0]
      : (ports.find(({ name, port }) => [name, String(port)].includes(wanted)) ??
        ports.find(({ port, targetPort = port }) => targets.includes(String(targetPort))));
  if (chosen) return chosen.port;
  const known = ports.map(({ name, port }) => name ?? port).join(', ');
  throw new UsageError(`--port ${wanted}: Service ${metadata.name} has ${known}`);
}

/** `known` with the rule in it; a rule for the same host and path is replaced, and so is the certificate of the host. */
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
  const secured =
    tls === undefined || isNamed
      ? certificates
      : [...certificates.flatMap((each) => withoutHost(each, host)), { hosts: [host], secretName: tls }];
  return {
    ...rest,
    rules: [...rules.filter((rule) => rule !== old), { host, http: { paths } }],
    ...(secured.length > 0 ? { tls: secured } : {}),
  };
}

/** Where the certificate of a host is kept that comes by itself: one for each, so that none waits for another. */
export function automaticSecret(host: string): string {
  return `${host.toLowerCase().replace(/^\*\.(.*)/, '$1-any')}-tls`;
}

type Tls = NonNullable<Spec<Ingress>['tls']>[number];

/** One without hosts is for all that its certificate names. */
function withoutHost(tls: Tls, host: string): Tls[] {
  const { hosts = [] } = tls;
  if (!hosts.includes(host)) return [tls];
  const others = hosts.filter((each) => each !== host);
  return others.length > 0 ? [{ ...tls, hosts: others }] : [];
}
