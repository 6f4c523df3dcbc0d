/**
 * The node agent's command line. Each row defines one flag: `field: flag(syntax, parser, default,
 * description)`. All flags are validated before anything starts, and an error names the invalid flag.
 */
import { join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { ApiError } from '../api/meta/api-error.ts';
import { defaultHard, parseThresholds } from './eviction/thresholds.ts';
import * as read from './flag-values.ts';
import { familySyntax } from './network/ip-family.ts';
import { parseTrustedNetworks, trustsAll } from './network/port-filter/trusted-networks.ts';

const rows = {
  kubeconfig: required(
    '--kubeconfig <file>',
    read.text,
    "kubeconfig file with the API server's address and this node's credentials",
  ),
  name: required('--name <name>', read.text, 'name of the node; must match the name in its certificate'),
  rootDirectory: required(
    '--root-dir <dir>',
    read.text,
    'directory for data that persists across reboots: images, volumes and task records',
  ),
  runDirectory: required(
    '--run-dir <dir>',
    read.text,
    'directory for runtime state that a reboot clears, such as /run/gantry',
  ),
  pkiDirectory: required(
    '--pki-dir <dir>',
    read.text,
    "directory with ca.crt, node.crt and node.key, used by the agent's HTTPS server",
  ),
  rotateCertificates: onOff(
    '--rotate-certificates',
    "automatically renew node.crt and the kubeconfig's client certificate before they expire",
  ),
  addresses: required(
    '--address <ip[,ip]>',
    read.addresses,
    'IP address at which the API server and other nodes reach this node; for dual-stack, one IPv4 and one IPv6 address separated by a comma',
  ),
  externalAddress: optional(
    '--external-address <ip>',
    (given, name) => read.addresses(given, name)[0],
    "IP address at which clients outside the cluster reach this node, reported as the Node's ExternalIP",
  ),
  wireguardStatus: optional(
    '--wireguard-status <file>',
    read.text,
    "file in which the machine's supervisor reports its WireGuard tunnels; the node is ready only while they work",
  ),
  port: required('--port <n>', read.port, "port of the agent's HTTPS server, usually 10250"),
  machine: optional(
    '--machine <dir,dir,dir>',
    read.list,
    "comma-separated paths of Gantry's existing configuration, data and runtime directories, in that order; 'gantry server' and 'gantry join' set this so that 'gantry upgrade' can upgrade the machine",
  ),
  driver: flag(
    '--driver <name>',
    read.oneOf('auto', 'oci', 'cri', 'unconfined'),
    'auto',
    'how to run tasks: oci (containers with runc), cri (containers with containerd), unconfined (plain processes without isolation), or auto to detect',
  ),
  plainForAll: onOff(
    '--plain-for-all',
    'with the unconfined driver, accept all tasks, not only those that tolerate the gantry.dev/unconfined taint',
  ),
  runtimeHandlers: flag(
    '--runtime-handlers <name=/path,…>',
    read.runtimeHandlers,
    '',
    'additional OCI runtimes that a RuntimeClass can select with the oci driver; runc, runsc and crun are detected, and gantry-vm needs no path',
  ),
  criEndpoint: optional(
    '--cri-endpoint <unix:///path>',
    read.unixSocket,
    'socket of an existing containerd to use with --driver cri',
  ),
  logDirectory: optional(
    '--log-dir <dir>',
    read.text,
    'directory for task logs; while a task exists, its logs are in /var/log/pods and linked here, unless you name a directory on another file system (default: logs under --root-dir)',
  ),
  keepLogsMs: flag(
    '--keep-logs <duration>',
    read.duration,
    '7d',
    'how long to retain the logs of deleted tasks; 0 disables retention',
  ),
  keepLogsBytes: flag(
    '--keep-logs-size <amount>',
    read.bytes,
    '1Gi',
    'maximum total size of the retained logs of deleted tasks',
  ),
  logArchive: optional(
    '--log-archive <dir or s3://bucket/prefix>',
    read.archive,
    'directory or S3 location to which task logs are continuously copied, so that they survive the loss of this node; use the same value on all nodes',
  ),
  logArchiveCredentials: optional(
    '--log-archive-credentials <file>',
    read.text,
    'credentials file for an S3 --log-archive, in the format of ~/.aws/credentials: aws_access_key_id, aws_secret_access_key, aws_session_token, region and endpoint_url',
  ),
  logArchiveProfile: optional(
    '--log-archive-profile <name>',
    read.text,
    'profile to use from --log-archive-credentials (default: the profile named default, or else the first one)',
  ),
  logExport: optional(
    '--log-export <url>',
    read.logReceiver,
    'OTLP/HTTP endpoint to which task logs are continuously sent, such as an OpenTelemetry collector or http://loki:3100/otlp',
  ),
  logExportHeaders: optional(
    '--log-export-headers <file>',
    read.text,
    'file with HTTP headers for --log-export, one per line, such as "Authorization: Bearer …"',
  ),
  imageDirectory: optional(
    '--image-dir <dir>',
    read.text,
    'directory for container images (default: <root-dir>/images)',
  ),
  preloadDirectory: optional(
    '--preload-dir <dir>',
    read.text,
    'directory of image archives that are imported at startup and never garbage collected (default: <root-dir>/preload)',
  ),
  cgroupParent: optional(
    '--cgroup-parent <path>',
    read.text,
    'parent cgroup of the tasks; builds run beside it, in <path>_builds (default: /gantry/<node-name>)',
  ),
  labels: flag('--labels <name=value,…>', read.labels, '', 'labels to set on the node'),
  taints: flag(
    '--taints <name[=value]:effect,…>',
    read.taints,
    '',
    'taints to set when the node first registers, such as gpu:NoSchedule',
  ),
  capacity: flag(
    '--capacity <name=amount,…>',
    read.amounts,
    '',
    "override the node's detected capacity, such as cpu=2,memory=4Gi",
  ),
  networkBandwidth: optional(
    '--network-bandwidth <bits per second>',
    read.rate,
    'total network bandwidth of the node that tasks can request, such as 10G (default: the link speed of the interface with the IP address in --address, if known)',
  ),
  diskBandwidth: optional(
    '--disk-bandwidth <bytes per second>',
    read.rate,
    'total disk bandwidth of the node that tasks can request, in bytes per second, such as 500M; if unset, the node offers no disk bandwidth to request',
  ),
  systemReserved: flag(
    '--system-reserved <name=amount,…>',
    read.amounts,
    'memory=100Mi',
    'resources reserved for the operating system and not allocatable to tasks',
  ),
  agentReserved: flag(
    '--agent-reserved <name=amount,…>',
    read.amounts,
    '',
    'resources reserved for the node agent and not allocatable to tasks',
  ),
  cpuPolicy: flag(
    '--cpu-policy <name>',
    read.oneOf('none', 'static'),
    'none',
    'CPU management policy: none, or static to give exclusive CPUs to containers of Guaranteed tasks that request whole CPUs',
  ),
  leaseDurationSeconds: optional(
    '--lease-duration-seconds <n>',
    read.wholeNumber,
    "duration of the node's lease; the node is considered unreachable if it does not renew the lease within this time (default: 20, or more above 312 nodes)",
  ),
  shutdownGraceSeconds: flag(
    '--shutdown-grace-period-seconds <n>',
    read.wholeNumber,
    '30',
    'total time that tasks get to terminate when the machine shuts down (signaled by SIGPWR)',
  ),
  maxProcesses: optional(
    '--max-processes <n>',
    read.wholeNumber,
    "maximum number of processes and threads for all tasks together (default: the machine's limit)",
  ),
  sharedMachine: onOff(
    '--shared-machine',
    "report only the usage of this node's tasks, not of the whole machine; set this when several nodes run on one machine",
  ),
  allowedHostPaths: flag(
    '--allow-host-path </path,…>',
    read.allowedPaths,
    '',
    'host paths that PersistentVolumes may use and, unless --host-path-policy is any, the only ones that hostPath volumes may use; read-only unless written as /path:rw',
  ),
  hostPathPolicy: optional(
    '--host-path-policy <name>',
    read.oneOf('any', 'allowlist'),
    'which paths the hostPath volumes of privileged namespaces may use: any, or allowlist for only those in --allow-host-path and --mount (default: allowlist if --allow-host-path is set, otherwise any)',
  ),
  shareProxy: optional(
    '--share-proxy <tasks>',
    read.oneOf('auto', 'none', 'builds', 'all'),
    "which tasks get the agent's proxy variables, including a password: none, builds for builders and deployers, all, or auto, which is builds unless the proxy's URL has a login (default: none)",
  ),
  hostRoot: optional(
    '--host-root <dir>',
    read.text,
    "directory that holds the node's var/log and var/lib/kubelet, which tasks mount as /var/log and /var/lib/kubelet (default: / if --run-dir is /run/gantry or /run/gantry/node and --shared-machine is not set, otherwise <root-dir>/host)",
  ),
  sharedDirectories: flag(
    '--mount </path,…>',
    read.allowedPaths,
    '',
    'like --allow-host-path, but also mounts each directory automatically, at the same path, in containers that specify no image and run programs from the host',
  ),
  allowedUnsafeSysctls: flag(
    '--allowed-unsafe-sysctls <name,…>',
    read.sysctlPatterns,
    '',
    'unsafe sysctls that tasks in privileged namespaces may set, such as net.core.somaxconn or kernel.msg*',
  ),
  cdiDirectories: flag(
    '--cdi-spec-dirs <dir,…>',
    read.list,
    '/etc/cdi,/var/run/cdi',
    'directories with Container Device Interface (CDI) spec files; the agent checks them for changes every 5 seconds',
  ),
  nvidiaGpus: flag(
    '--nvidia-gpus <source>',
    read.oneOf('discover', 'cdi', 'none'),
    'discover',
    "where the node's NVIDIA GPUs come from, unless a device plugin offers them: discover (nvidia-smi and nvidia-ctk if installed, otherwise CDI spec files), cdi (only CDI spec files, without health checks), or none",
  ),
  sharedGpus: flag(
    '--shared-gpus <kind,…>',
    read.list,
    '',
    'CDI device kinds, such as nvidia.com/gpu, that tasks may share by requesting a fraction of a device',
  ),

  cell: flag(
    '--cell <name>',
    read.subdomain,
    'gantry',
    'name of the cluster; its tasks and services have DNS names in this domain as well as in cluster.local',
  ),
  dnsPort: flag(
    '--dns-port <n>',
    read.wholeNumber,
    '53',
    "port of the node's cluster DNS server; 0 disables it",
  ),
  serviceProxy: flag(
    '--service-proxy <name>',
    read.oneOf('nft', 'none'),
    'nft',
    'how traffic to Service IPs is forwarded: nft (nftables), or none to disable forwarding',
  ),
  taskCidr: optional(
    '--task-cidr <range>',
    read.taskRange,
    "CIDR from which tasks with their own network namespace get IP addresses; for dual-stack, one per IP family separated by a comma; auto uses a range allocated from the controllers' --cluster-cidr (default: no task network)",
  ),
  taskRoutes: flag(
    '--task-routes <how>',
    read.oneOf('auto', 'vxlan', 'none'),
    'auto',
    'how to route traffic to tasks on other nodes: auto (VXLAN only between nodes that are separated by a router), vxlan (always VXLAN, for clouds that drop packets with unknown addresses), or none (routes are managed externally)',
  ),
  nodePortAddresses: flag(
    '--nodeport-addresses <which>',
    read.oneOf('primary', 'all'),
    'primary',
    "on which addresses of the machine node ports answer: primary (those in --address), or all; 'gantry server' and 'gantry join' set all in a new cluster",
  ),
  trustedNetworks: flag(
    '--trusted-networks <list>',
    parseTrustedNetworks,
    trustsAll,
    "who may connect to the agent's ports and to those of tasks on the node's network, besides the cluster's machines: all, or CIDRs and the word private",
  ),

  streamsPerTask: flag(
    '--max-streams-per-task <n>',
    read.wholeNumber,
    '32',
    'maximum number of concurrent exec, attach and port-forward streams per task',
  ),
  streamsPerNode: flag(
    '--max-streams <n>',
    read.wholeNumber,
    '256',
    'maximum number of concurrent exec, attach and port-forward streams on the node',
  ),

  evictionHard: flag(
    '--eviction-hard <signal<amount,…>',
    read.text,
    defaultHard,
    'hard eviction thresholds; tasks are evicted immediately when a resource falls below its threshold',
  ),
  evictionSoft: flag(
    '--eviction-soft <signal<amount,…>',
    read.text,
    '',
    'soft eviction thresholds; tasks are evicted when a resource stays below its threshold for --eviction-soft-grace-period',
  ),
  evictionSoftGrace: flag(
    '--eviction-soft-grace-period <signal=time,…>',
    read.text,
    '',
    'how long each soft threshold must be met before tasks are evicted, such as memory.available=1m30s',
  ),
  evictionMinimumReclaim: flag(
    '--eviction-minimum-reclaim <signal=amount,…>',
    read.text,
    '',
    'extra amount of a resource, above its eviction threshold, that must be free before evictions stop',
  ),
  pressureTransitionSeconds: flag(
    '--eviction-pressure-transition-seconds <n>',
    read.wholeNumber,
    '300',
    'how long a node pressure condition stays set after its threshold was last met; disk pressure that evicted no task ends earlier, at 1.5 times the threshold',
  ),

  lending: flag(
    '--lending <name>',
    read.oneOf('on', 'off'),
    'on',
    'overcommit (on or off): let lower-priority tasks use CPU and memory that production tasks request but do not use',
  ),
  lendingHalfLifeSeconds: flag(
    '--lending-half-life-seconds <n>',
    read.wholeNumber,
    '300',
    "how quickly unused resources become available for overcommit: after a task's usage drops, other tasks can use half of the freed amount after this many seconds, three quarters after twice as long, and so on",
  ),
  lendingEndsPerDay: flag(
    '--lending-ends-per-day <n>',
    read.positive,
    '0.01',
    'acceptable number of evictions per day for each task that runs on overcommitted resources (0.01 is one eviction in 100 days); above this rate, the node reduces overcommit',
  ),

  registriesFile: optional(
    '--registries <file>',
    read.text,
    'YAML file that configures mirrors and certificates for image registries',
  ),
  registryAuthFile: optional(
    '--registry-auth <file>',
    read.text,
    "Docker config file with the node's credentials for image registries",
  ),
  supervisorSocket: optional(
    '--supervisor-socket <path>',
    read.text,
    "socket that provides the user's registry logins and the registries on the machine's localhost; 'gantry up' sets this",
  ),
  layerCacheDirectory: optional(
    '--layer-cache <dir>',
    read.text,
    "directory in which the agents of one machine share and keep downloaded layers; 'gantry up' sets this",
  ),
  imageGcHighPercent: flag(
    '--image-gc-high-percent <n>',
    read.percent,
    '85',
    'disk usage percentage at which image garbage collection starts',
  ),
  imageGcLowPercent: flag(
    '--image-gc-low-percent <n>',
    read.percent,
    '80',
    'disk usage percentage at which image garbage collection stops',
  ),
  imageGcMinAgeSeconds: flag(
    '--image-gc-min-age-seconds <n>',
    read.wholeNumber,
    '120',
    'minimum age of an image before it can be garbage collected',
  ),
};

/**
 * Parses this process's command line. `--help` or an unknown flag exits the process. Throws ApiError
 * BadRequest if a flag is missing or invalid.
 */
export function processFlags(): AgentFlags {
  return flagsOf(agentCommand().parse().opts());
}

/**
 * Parses the agent's flags without exiting the process on an error. Other components use this function to
 * check flags before they start an agent. Throws ApiError BadRequest if a flag is missing or invalid.
 */
export function parseFlags(args: readonly string[]): AgentFlags {
  const command = agentCommand()
    .helpOption(false)
    .configureOutput({ outputError: () => {} })
    .exitOverride(({ message }) => {
      throw new ApiError('BadRequest', message.replace(/^error: /, ''));
    });
  return flagsOf(command.parse(args, { from: 'user' }).opts());
}

export function agentCommand(): Command {
  const command = new Command('gantry-node').description(
    "Gantry's node agent. Registers this machine as a node and runs the tasks scheduled to it.",
  );
  for (const { option } of Object.values(rows)) command.addOption(option);
  return command;
}

function flagsOf(texts: Record<string, FlagValue>) {
  const given = Object.fromEntries(
    Object.entries(rows).map(([field, row]) => [field, row.read(texts[row.option.attributeName()])]),
  ) as { [Field in keyof typeof rows]: ReturnType<(typeof rows)[Field]['read']> };
  const { rootDirectory, name, addresses } = given;
  const [address = '', secondAddress] = addresses;
  checkTaskCidrFamilies(addresses, given.taskCidr);
  return {
    ...given,
    address,
    secondAddress,
    logDirectory: given.logDirectory ?? join(rootDirectory, 'logs'),
    imageDirectory: given.imageDirectory ?? join(rootDirectory, 'images'),
    preloadDirectory: given.preloadDirectory ?? join(rootDirectory, 'preload'),
    cgroupParent: given.cgroupParent ?? `/gantry/${name}`,
    hostPathPolicy: given.hostPathPolicy ?? (given.allowedHostPaths.length > 0 ? 'allowlist' : 'any'),
    hostRoot: resolve(given.hostRoot ?? (ownsMachine(given) ? '/' : join(rootDirectory, 'host'))),
    reserves: { system: given.systemReserved, agent: given.agentReserved },
    thresholds: parseThresholds({
      hard: given.evictionHard,
      soft: given.evictionSoft,
      softGrace: given.evictionSoftGrace,
      minimumReclaim: given.evictionMinimumReclaim,
    }),
  };
}

/** Reports whether this is the machine's own agent. Only one agent can have a standard runtime directory. */
function ownsMachine(flags: { runDirectory: string; sharedMachine: boolean }): boolean {
  return !flags.sharedMachine && ['/run/gantry', '/run/gantry/node'].includes(resolve(flags.runDirectory));
}

/**
 * Rejects a task CIDR in an IP family in which the node has no address, because other nodes could not route
 * to it.
 */
function checkTaskCidrFamilies(addresses: readonly string[], taskCidr = ''): void {
  const families = addresses.map((address) => familySyntax(address).family);
  const ranges = taskCidr.includes('/') ? taskCidr.split(',') : [];
  const foreign = ranges.find((range) => !families.includes(familySyntax(range).family));
  if (foreign !== undefined)
    throw new ApiError(
      'BadRequest',
      `--task-cidr: the node has no --address in the same IP family as ${foreign}`,
    );
}

export type AgentFlags = ReturnType<typeof flagsOf>;

type FlagValue = string | boolean | undefined;

interface Row<T> {
  option: Option;
  read(given: FlagValue): T;
}

function flag<T>(flags: string, read: read.Reader<T>, absent: string, description: string): Row<T> {
  const option = new Option(flags, description).default(absent === '' ? undefined : absent);
  return { option, read: (given) => read(String(given ?? ''), option.name()) };
}

function required<T>(flags: string, read: read.Reader<T>, description: string): Row<T> {
  const option = new Option(flags, `${description} (required)`);
  return {
    option,
    read: (given) => {
      if (given) return read(String(given), option.name());
      throw new ApiError('BadRequest', `--${option.name()} is required`);
    },
  };
}

function optional<T>(flags: string, read: read.Reader<T>, description: string): Row<T | undefined> {
  const option = new Option(flags, description);
  return { option, read: (given) => (given === undefined ? undefined : read(String(given), option.name())) };
}

function onOff(flags: string, description: string): Row<boolean> {
  return { option: new Option(flags, description), read: (given) => given === true };
}
