/**
 * The command line of the node agent: one row per flag, `field: flag(how it is written, how its text is read, what holds
 * when it is absent, what it is for)`. A flag that is wrong is named in the error, and nothing has been started by then.
 */
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { ApiError } from '../api/meta/api-error.ts';
import { defaultHard, parseThresholds } from './eviction/thresholds.ts';
import * as read from './flag-values.ts';
import { familyWords } from './network/ip-family.ts';

const rows = {
  kubeconfig: required('--kubeconfig <file>', read.text, 'where the API server is, and who this node is'),
  name: required('--name <name>', read.text, 'of the node, as in its certificate'),
  rootDirectory: required(
    '--root-dir <dir>',
    read.text,
    'what outlives a reboot: images, volumes, records of tasks',
  ),
  runDirectory: required('--run-dir <dir>', read.text, 'what does not, such as /run/gantry'),
  pkiDirectory: required(
    '--pki-dir <dir>',
    read.text,
    'ca.crt, node.crt and node.key, for the agent as a server',
  ),
  rotateCertificates: onOff(
    '--rotate-certificates',
    'ask the cluster in time for new certificates in place of node.crt and that of the kubeconfig',
  ),
  addresses: required(
    '--address <ip[,ip]>',
    read.addresses,
    'where the API server and other nodes reach this one; with a comma, one of each IP family',
  ),
  port: required('--port <n>', read.port, 'of the agent, usually 10250'),
  machine: optional(
    '--machine <dir,dir,dir>',
    read.list,
    "directories of 'gantry server' and 'join', where they set it up: 'gantry upgrade' may replace it",
  ),
  driver: flag(
    '--driver <name>',
    read.oneOf('auto', 'oci', 'cri', 'unconfined'),
    'auto',
    'how tasks run: in containers by runc (oci) or containerd (cri), or as plain processes (unconfined)',
  ),
  plainForAll: onOff(
    '--plain-for-all',
    'where tasks are plain processes: all of them, not only those that tolerate gantry.dev/unconfined',
  ),
  criEndpoint: optional(
    '--cri-endpoint <unix:///path>',
    read.unixSocket,
    'a containerd that is there, for --driver cri',
  ),
  logDirectory: optional('--log-dir <dir>', read.text, 'logs of tasks; default: logs in --root-dir'),
  keepLogsMs: flag(
    '--keep-logs <duration>',
    read.duration,
    '7d',
    'how long logs of tasks that are gone can still be read; 0: not at all',
  ),
  keepLogsBytes: flag('--keep-logs-size <amount>', read.bytes, '1Gi', 'no more of them than that'),
  logArchive: optional(
    '--log-archive <dir or s3://bucket/prefix>',
    read.archive,
    'where logs are copied to as they grow, so that they outlast this node; the same for all nodes',
  ),
  logArchiveCredentials: optional(
    '--log-archive-credentials <file>',
    read.text,
    'for s3://: aws_access_key_id, aws_secret_access_key, region and endpoint_url, as in ~/.aws/credentials',
  ),
  logExport: optional(
    '--log-export <url>',
    read.logReceiver,
    'where logs are sent as they grow, by OTLP over HTTP: a collector, or http://loki:3100/otlp',
  ),
  logExportHeaders: optional(
    '--log-export-headers <file>',
    read.text,
    'for it: one header in each line, such as "Authorization: Bearer …"',
  ),
  imageDirectory: optional('--image-dir <dir>', read.text, 'default: images in --root-dir'),
  preloadDirectory: optional(
    '--preload-dir <dir>',
    read.text,
    'archives of images to take in at start and never to collect; default: preload in --root-dir',
  ),
  cgroupParent: optional('--cgroup-parent <path>', read.text, 'of all tasks; default: /gantry/<name>'),
  labels: flag('--labels <name=value,…>', read.labels, '', 'of the node'),
  taints: flag('--taints <name[=value]:effect,…>', read.taints, '', 'of a new node, such as gpu:NoSchedule'),
  capacity: flag(
    '--capacity <name=amount,…>',
    read.amounts,
    '',
    'instead of what is found, such as cpu=2,memory=4Gi',
  ),
  networkBandwidth: optional(
    '--network-bandwidth <bits a second>',
    read.rate,
    'that tasks can ask for, such as 10G; default: the speed of the link with --address, where it tells one',
  ),
  diskBandwidth: optional(
    '--disk-bandwidth <bytes a second>',
    read.rate,
    'that tasks can ask for, such as 500M; default: none',
  ),
  systemReserved: flag(
    '--system-reserved <name=amount,…>',
    read.amounts,
    'memory=100Mi',
    'what tasks do not get: for the system',
  ),
  agentReserved: flag('--agent-reserved <name=amount,…>', read.amounts, '', 'the same for the agent'),
  cpuPolicy: flag(
    '--cpu-policy <name>',
    read.oneOf('none', 'static'),
    'none',
    'static: cores of their own for whole cores of Guaranteed tasks',
  ),
  leaseDurationSeconds: flag(
    '--lease-duration-seconds <n>',
    read.wholeNumber,
    '20',
    'the node is taken for lost when it has not been heard for so long',
  ),
  shutdownGraceSeconds: flag(
    '--shutdown-grace-period-seconds <n>',
    read.wholeNumber,
    '30',
    'what all tasks together get to end in when the machine shuts down (SIGPWR)',
  ),
  maxProcesses: optional(
    '--max-processes <n>',
    read.wholeNumber,
    'of all tasks together; default: as the machine',
  ),
  sharedMachine: onOff(
    '--shared-machine',
    'other nodes run here too: what tasks of this one use is all it uses',
  ),
  allowedHostPaths: flag(
    '--allow-host-path </path,…>',
    read.allowedPaths,
    '',
    "which of the node's own files tasks may read, or with /path:rw also write",
  ),
  sharedDirectories: flag(
    '--mount </path,…>',
    read.allowedPaths,
    '',
    'the same, and containers without an image see them without asking',
  ),
  cdiDirectories: flag(
    '--cdi-spec-dirs <dir,…>',
    read.list,
    '/etc/cdi,/var/run/cdi',
    'where vendors describe devices',
  ),
  sharedGpus: flag(
    '--shared-gpus <kind,…>',
    read.list,
    '',
    'devices of which tasks may have parts, such as nvidia.com/gpu',
  ),

  cell: flag(
    '--cell <name>',
    read.subdomain,
    'gantry',
    "the cluster's name: the last part of the names of its tasks",
  ),
  dnsPort: flag('--dns-port <n>', read.wholeNumber, '53', '0: no DNS'),
  serviceProxy: flag(
    '--service-proxy <name>',
    read.oneOf('nft', 'none'),
    'nft',
    'what forwards the addresses of services',
  ),
  taskCidr: optional(
    '--task-cidr <range>',
    read.taskRange,
    'addresses for tasks with a network of their own, with a comma a range of each IP family; or auto: a part of what the controllers have (--cluster-cidr); default: there are none',
  ),
  taskRoutes: flag(
    '--task-routes <how>',
    read.oneOf('auto', 'vxlan', 'none'),
    'auto',
    'to tasks of other nodes: through VXLAN where there is a router between (auto), always (vxlan: for clouds that pass on only addresses they know), or made by others (none)',
  ),

  streamsPerTask: flag(
    '--max-streams-per-task <n>',
    read.wholeNumber,
    '32',
    'exec, attach and port-forward open at once',
  ),
  streamsPerNode: flag('--max-streams <n>', read.wholeNumber, '256', 'the same for all tasks together'),

  evictionHard: flag(
    '--eviction-hard <signal<amount,…>',
    read.text,
    defaultHard,
    'tasks are evicted at once when the node has less',
  ),
  evictionSoft: flag('--eviction-soft <signal<amount,…>', read.text, '', 'the same after a grace period'),
  evictionSoftGrace: flag(
    '--eviction-soft-grace-period <signal=time,…>',
    read.text,
    '',
    'which, such as 1m30s',
  ),
  evictionMinimumReclaim: flag(
    '--eviction-minimum-reclaim <signal=amount,…>',
    read.text,
    '',
    'how much more must be free before it is over',
  ),
  pressureTransitionSeconds: flag(
    '--eviction-pressure-transition-seconds <n>',
    read.wholeNumber,
    '300',
    'how long a pressure is told after it was last seen',
  ),

  lending: flag(
    '--lending <name>',
    read.oneOf('on', 'off'),
    'on',
    'off: cpu and memory that production tasks reserve and do not use are lent to nobody',
  ),
  lendingHalfLifeSeconds: flag(
    '--lending-half-life-seconds <n>',
    read.wholeNumber,
    '300',
    'after this time half of what a task had no use for is taken for free to lend',
  ),
  lendingEndsPerDay: flag(
    '--lending-ends-per-day <n>',
    read.positive,
    '0.01',
    'how many lent tasks may have to end, for each that runs for a day: with more, less is lent',
  ),

  registriesFile: optional('--registries <file>', read.text, 'mirrors and certificates of registries (YAML)'),
  registryAuthFile: optional(
    '--registry-auth <file>',
    read.text,
    "the node's own logins (a Docker configuration)",
  ),
  imageGcHighPercent: flag(
    '--image-gc-high-percent <n>',
    read.percent,
    '85',
    'of the disk: images are collected from here',
  ),
  imageGcLowPercent: flag('--image-gc-low-percent <n>', read.percent, '80', 'down to here'),
  imageGcMinAgeSeconds: flag(
    '--image-gc-min-age-seconds <n>',
    read.wholeNumber,
    '120',
    'younger images are kept',
  ),
};

/** For the process itself: `--help`, or a flag there is not, ends it. Throws ApiError BadRequest naming a flag that is missing or wrong. */
export function processFlags(): AgentFlags {
  return flagsOf(agentCommand().parse().opts());
}

/** For who is about to start an agent. Throws ApiError BadRequest naming the flag that is missing or wrong. */
export function parseFlags(args: readonly string[]): AgentFlags {
  const command = agentCommand()
    .helpOption(false)
    .configureOutput({ outputError: () => {} })
    .exitOverride(({ message }) => {
      throw new ApiError('BadRequest', message.replace(/^error: /, ''));
    });
  return flagsOf(command.parse(args, { from: 'user' }).opts());
}

function agentCommand(): Command {
  const command = new Command('gantry-node').description('Runs the tasks that are bound to this node.');
  for (const { option } of Object.values(rows)) command.addOption(option);
  return command;
}

function flagsOf(texts: Record<string, Given>) {
  const given = Object.fromEntries(
    Object.entries(rows).map(([field, row]) => [field, row.read(texts[row.option.attributeName()])]),
  ) as { [Field in keyof typeof rows]: ReturnType<(typeof rows)[Field]['read']> };
  const { rootDirectory, name, addresses } = given;
  const [address = '', secondAddress] = addresses;
  refuseForeignRanges(addresses, given.taskCidr);
  return {
    ...given,
    address,
    secondAddress,
    logDirectory: given.logDirectory ?? join(rootDirectory, 'logs'),
    imageDirectory: given.imageDirectory ?? join(rootDirectory, 'images'),
    preloadDirectory: given.preloadDirectory ?? join(rootDirectory, 'preload'),
    cgroupParent: given.cgroupParent ?? `/gantry/${name}`,
    reserves: { system: given.systemReserved, agent: given.agentReserved },
    thresholds: parseThresholds({
      hard: given.evictionHard,
      soft: given.evictionSoft,
      softGrace: given.evictionSoftGrace,
      minimumReclaim: given.evictionMinimumReclaim,
    }),
  };
}

/** Others could not be told the way to such tasks. */
function refuseForeignRanges(addresses: readonly string[], taskCidr = ''): void {
  const families = addresses.map((address) => familyWords(address).family);
  const ranges = taskCidr.includes('/') ? taskCidr.split(',') : [];
  const foreign = ranges.find((range) => !families.includes(familyWords(range).family));
  if (foreign !== undefined)
    throw new ApiError('BadRequest', `--task-cidr: the node has no --address of the IP family of ${foreign}`);
}

export type AgentFlags = ReturnType<typeof flagsOf>;

type Given = string | boolean | undefined;

interface Row<T> {
  option: Option;
  read(given: Given): T;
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
