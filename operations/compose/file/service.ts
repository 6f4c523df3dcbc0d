/** Reads one service of a combined Compose file. The key lists here decide what is supported. */
import { existsSync } from 'node:fs';
import type { Ulimit } from '../../../api/kinds/tasks/container-settings.ts';
import { readCommand } from './command.ts';
import { type Deploy, deployKeys, readDeploy } from './deploy.ts';
import { type Environment, parseEnvFile } from './env-file.ts';
import { type Extension, readExtension } from './extension.ts';
import { readLocalFile } from './local-file.ts';
import {
  type FileMount,
  type Mount,
  readFileMounts,
  readTmpfs,
  readVolume,
  uniqueTargets,
} from './mounts.ts';
import {
  type ContainerNames,
  type NetworkMode,
  readNetworkMode,
  readReference,
  type ServiceReference,
} from './network-mode.ts';
import { type Port, readPorts } from './ports.ts';
import { type Device, readDevices, readHook, readUlimits } from './process-settings.ts';
import type { Fields, Value, Warn } from './value.ts';
import { readVolumesFrom, type VolumesFrom } from './volumes-from.ts';

// biome-ignore format: one line for each subject
const supportedKeys = [
  ...deployKeys,
  'image', 'build', 'pull_policy', 'extends', 'profiles', 'labels', 'annotations', 'depends_on', 'healthcheck',
  'develop',
  'command', 'entrypoint', 'working_dir', 'environment', 'env_file', 'init', 'tty', 'stdin_open',
  'stop_signal', 'stop_grace_period', 'post_start', 'pre_stop', 'ulimits', 'platform', 'runtime',
  'ports', 'expose', 'networks', 'network_mode', 'links', 'container_name', 'hostname', 'extra_hosts',
  'dns', 'dns_search', 'dns_opt',
  'volumes', 'volumes_from', 'tmpfs', 'shm_size', 'secrets', 'configs', 'devices',
  'user', 'group_add', 'read_only', 'privileged', 'cap_add', 'cap_drop', 'security_opt', 'sysctls', 'pid', 'ipc',
  'userns_mode',
] as const;

/** The keys that only tune a service, which runs without them. */
const unsupportedKeys = `attach blkio_config cgroup cgroup_parent cpu_count cpu_percent cpu_rt_period cpu_rt_runtime
  cpu_shares cpuset device_cgroup_rules domainname external_links isolation label_file logging mac_address
  mem_swappiness memswap_limit oom_kill_disable oom_score_adj pull_refresh_after storage_opt uts`;

/** The keys without which a service would do something else than its file says, each with advice. */
const refusedKeys = new Map([
  ['credential_spec', 'it is only for Windows containers'],
  ['models', 'run the model server as a service'],
  ['pre_start', 'move each step into a service, and wait for it with service_completed_successfully'],
  ['provider', 'create the resource outside the Compose file'],
  ['use_api_socket', 'a cluster has no Docker socket'],
]);

type ServiceFields = Fields<(typeof supportedKeys)[number]>;

export interface ComposeService {
  name: string;
  at: Value;
  /** The service's keys as written. The converter reads keys from here if they need only a type check. */
  fields: ServiceFields;
  image: string | undefined;
  build: Build | undefined;
  pullPolicy: 'always' | 'never' | 'missing';
  command: string[] | undefined;
  entrypoint: string[] | undefined;
  environment: Environment;
  /** The variables of `env_file` that `environment` does not override. */
  fileEnvironment: Environment;
  ports: Port[];
  exposed: Port[];
  mounts: Mount[];
  secrets: FileMount[];
  configs: FileMount[];
  healthCheck: HealthCheck | undefined;
  dependencies: Dependency[];
  network: NetworkMode;
  /** The services whose process and IPC namespaces this one shares. */
  joins: Record<'pid' | 'ipc', ServiceReference | undefined>;
  /** The services whose mounts `loadProject` adds to this one's. */
  volumesFrom: VolumesFrom[];
  ulimits: Ulimit[];
  devices: Device[];
  postStart: string[] | undefined;
  preStop: string[] | undefined;
  deploy: Deploy;
  extension: Extension;
}

export interface Build {
  at: Value;
  context: string;
  /** Relative to the context. */
  dockerfile: string | undefined;
  dockerfileInline: string | undefined;
  args: Record<string, string>;
  labels: Record<string, string>;
  target: string | undefined;
  network: 'host' | 'none' | undefined;
  tags: string[];
  secrets: FileMount[];
  noCache: boolean;
  pull: boolean;
}

export interface HealthCheck {
  command: string[];
  intervalMs: number;
  timeoutMs: number;
  retries: number;
  startPeriodMs: number;
  startIntervalMs: number | undefined;
}

const conditions = ['service_started', 'service_healthy', 'service_completed_successfully'] as const;

export interface Dependency {
  at: Value;
  service: string;
  condition: (typeof conditions)[number];
  isRequired: boolean;
  /** Whether an update of the dependency restarts the service. */
  restarts: boolean;
}

export interface ServiceScope {
  containers: ContainerNames;
  environment: Environment;
  warn: Warn;
  onWarning: (text: string) => void;
}

export function serviceFields(at: Value, warn: Warn): ServiceFields {
  return at.fields(supportedKeys, { keys: [unsupportedKeys, ...refusedKeys.keys()].join(' '), warn });
}

export function readService(name: string, at: Value, scope: ServiceScope): ComposeService {
  const { warn } = scope;
  for (const [key, advice] of refusedKeys) {
    const value = at.get(key);
    if (value && value.content !== 'false') throw value.error(`is not supported; ${advice}`);
  }
  const fields = serviceFields(at, warn);
  const network = readNetworkMode(fields, scope.containers);
  const joins = {
    pid: fields.pid && readReference(fields.pid, scope.containers),
    ipc: fields.ipc && readReference(fields.ipc, scope.containers),
  };
  const volumesFrom = (fields.volumes_from?.list() ?? []).map((item) =>
    readVolumesFrom(item, scope.containers),
  );
  const shared = [
    network.type === 'shared' ? network.owner : undefined,
    joins.pid,
    joins.ipc,
    ...volumesFrom,
  ];
  const image = fields.image?.text() || undefined;
  if (!image && !fields.build) throw at.error('a service needs an image or a build');
  const [ports, exposed] = [readPorts(fields.ports), readPorts(fields.expose)];
  const extension = readExtension(at, [...ports, ...exposed]);
  return {
    name,
    at,
    fields,
    image,
    build: fields.build && readBuild(fields.build, scope),
    pullPolicy: fields.pull_policy ? readPullPolicy(fields.pull_policy, warn) : 'missing',
    command: fields.command && readCommand(fields.command, warn),
    entrypoint: fields.entrypoint && readCommand(fields.entrypoint, warn),
    environment: readAssignments(fields.environment, scope.environment),
    fileEnvironment: readEnvFiles(fields, scope),
    ports,
    exposed: extension.ingress ? [...exposed, extension.ingress.port] : exposed,
    mounts: uniqueTargets([
      ...(fields.volumes?.list() ?? []).map((item) => readVolume(item, warn)),
      ...(fields.tmpfs?.list() ?? []).map((item) => readTmpfs(item, warn)),
    ]),
    secrets: readFileMounts(fields.secrets, '/run/secrets', warn),
    configs: readFileMounts(fields.configs, '/', warn),
    healthCheck: fields.healthcheck && readHealthCheck(fields.healthcheck, warn),
    dependencies: readDependencies(fields, shared),
    network,
    joins,
    volumesFrom,
    ulimits: readUlimits(fields.ulimits),
    devices: readDevices(fields.devices),
    postStart: readHook(fields.post_start, warn),
    preStop: readHook(fields.pre_stop, warn),
    deploy: readDeploy(fields, warn),
    extension,
  };
}

/** Reads a mapping of names to values. A name without a value gets the value in `inherited`, or is left out. */
function readAssignments(mapping: Value | undefined, inherited?: Environment): Map<string, string> {
  const found = new Map<string, string>();
  for (const [name, value] of mapping?.entries() ?? []) {
    const text = value.content === null ? inherited?.get(name) : value.text();
    if (text !== undefined) found.set(name, text);
  }
  return found;
}

function readEnvFiles(service: ServiceFields, { environment, onWarning }: ServiceScope): Environment {
  const found = new Map<string, string>();
  const own = readAssignments(service.environment, environment);
  for (const entry of service.env_file?.list() ?? []) {
    const fields = entry.isText ? { path: entry } : entry.fields(['path', 'required', 'format']);
    const path = fields.path?.path();
    if (path === undefined) throw entry.error('path is missing');
    if (fields.required?.flag() === false && !existsSync(path)) continue;
    const file = { ...readLocalFile(path, entry), isRaw: fields.format?.oneOf(['raw']) === 'raw' };
    const known = new Map([...found, ...own, ...environment]);
    for (const [name, value] of parseEnvFile(file, known, onWarning)) found.set(name, value);
  }
  for (const [name] of service.environment?.entries() ?? []) found.delete(name);
  return found;
}

function readBuild(at: Value, { environment, warn }: ServiceScope): Build {
  const fields = at.fields(
    [
      'context',
      'dockerfile',
      'dockerfile_inline',
      'args',
      'labels',
      'target',
      'network',
      'tags',
      'secrets',
      'no_cache',
      'pull',
    ],
    {
      keys: `additional_contexts cache_from cache_to entitlements extra_hosts isolation no_cache_filter platforms
        privileged provenance sbom shm_size ssh ulimits`,
      warn,
    },
  );
  const network = fields.network?.oneOf(['default', 'host', 'none']);
  const context = fields.context ?? at.with('.');
  if (/^(\w+:\/\/|git@)/.test(context.text()))
    throw context.error('a remote build context is not supported; clone it, and name the directory');
  if (fields.dockerfile && fields.dockerfile_inline)
    throw at.error('set either dockerfile or dockerfile_inline');
  return {
    at,
    context: context.path(),
    dockerfile: fields.dockerfile?.text(),
    dockerfileInline: fields.dockerfile_inline?.text(),
    args: Object.fromEntries(readAssignments(fields.args, environment)),
    labels: Object.fromEntries(readAssignments(fields.labels)),
    target: fields.target?.text() || undefined,
    network: network === 'default' ? undefined : network,
    tags: fields.tags?.texts() ?? [],
    secrets: readFileMounts(fields.secrets, '/', warn),
    noCache: fields.no_cache?.flag() ?? false,
    pull: fields.pull?.flag() ?? false,
  };
}

function readPullPolicy(at: Value, warn: Warn): ComposeService['pullPolicy'] {
  if (/^(daily|weekly|refresh|every_\w+)$/.test(at.text())) {
    warn(at, 'periodic pulls are not supported; the image is pulled if it is missing');
    return 'missing';
  }
  const policy = at.oneOf(['always', 'never', 'missing', 'if_not_present', 'build']);
  return policy === 'always' || policy === 'never' ? policy : 'missing';
}

function readHealthCheck(at: Value, warn: Warn): HealthCheck | undefined {
  const fields = at.fields([
    'test',
    'disable',
    'interval',
    'timeout',
    'retries',
    'start_period',
    'start_interval',
  ]);
  const { test } = fields;
  if (fields.disable?.flag()) return undefined;
  if (!test) {
    warn(at, "has no effect without a test, because Gantry does not run an image's HEALTHCHECK");
    return undefined;
  }
  const [form = '', ...words] = test.isText ? ['CMD-SHELL', test.text()] : test.texts();
  if (test.with(form).oneOf(['CMD', 'CMD-SHELL', 'NONE']) === 'NONE') return undefined;
  return {
    command: form === 'CMD' ? words : ['/bin/sh', '-c', ...words],
    intervalMs: fields.interval?.durationMs() || 30_000,
    timeoutMs: fields.timeout?.durationMs() || 30_000,
    retries: fields.retries?.count() || 3,
    startPeriodMs: fields.start_period?.durationMs() ?? 0,
    startIntervalMs: fields.start_interval?.durationMs(),
  };
}

/** `shared` are the services whose namespaces or volumes the service uses. */
function readDependencies(
  { links, depends_on }: ServiceFields,
  shared: readonly (ServiceReference | undefined)[],
): Dependency[] {
  const found = new Map<string, Dependency>();
  for (const { at, service } of shared.filter((each) => each !== undefined))
    found.set(service, { at, service, condition: 'service_started', isRequired: true, restarts: false });
  for (const at of links?.list() ?? []) {
    const [service = ''] = at.text().split(':');
    found.set(service, { at, service, condition: 'service_started', isRequired: true, restarts: true });
  }
  for (const [service, at] of depends_on?.entries() ?? []) {
    const { condition, required, restart } = at.fields(['condition', 'required', 'restart']);
    found.set(service, {
      at,
      service,
      condition: condition?.oneOf(conditions) ?? 'service_started',
      isRequired: found.has(service) || (required?.flag() ?? true),
      restarts: restart?.flag() ?? false,
    });
  }
  return [...found.values()];
}
