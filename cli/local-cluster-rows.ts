/**
 * The entries in the CLI's command table for two groups of commands: those that manage local clusters, and
 * those that manage this machine as a member of a multi-machine cluster.
 */
import type { CommandRow } from './command.ts';
import { type CommandFlag, filename } from './command-flags.ts';
import { composeFlags } from './compose/compose-rows.ts';

const scheduler: CommandFlag = {
  flags: '--scheduler <name=profile>',
  description:
    "run an additional scheduler with this name and profile (a built-in profile such as spread, or a YAML file); use default-scheduler=PROFILE to set the default scheduler's profile instead; may be repeated",
  repeatable: true,
};

const driver: CommandFlag = {
  flags: '--driver <name>',
  description:
    'how tasks run: in containers that Gantry starts with an OCI runtime (oci), in containers managed by a CRI runtime such as containerd (cri), or as plain processes (unconfined)',
  choices: ['auto', 'oci', 'cri', 'unconfined'],
};
const store: CommandFlag = {
  flags: '--store <url>',
  description: 'store data in an existing etcd: etcd://host:2379,…',
};
const agent: CommandFlag = {
  flags: '--agent',
  description: 'run a node agent, so that this machine runs tasks in addition to the control plane (default)',
};

const apiServerFlags: readonly CommandFlag[] = [
  {
    flags: '--audit-policy-file <file>',
    description: 'Kubernetes audit Policy file that selects the requests to record in the audit log',
  },
  {
    flags: '--apiserver-flag <flag>',
    description:
      'set an API server limit or the token issuer, such as namespace-storage-limit=2Gi; may be repeated',
    repeatable: true,
  },
];

export const localClusterRows: readonly CommandRow[] = [
  {
    name: 'up',
    requires: 'Linux or macOS',
    summary: 'start a local cluster, or restart any of its components that are not running',
    flags: [
      {
        ...filename,
        description:
          "once the cluster is up, deploy this manifest or Compose file as 'gantry apply' does, and wait until its jobs are ready; may be repeated",
      },
      ...composeFlags,
      {
        flags: '--watch',
        description:
          "keep running: sync, restart or rebuild the services of a Compose file as its develop.watch says, and print their logs; uses the current directory's Compose file if -f is omitted, and starts no cluster if --context names one that is not local",
      },
      {
        flags: '--nodes <count>',
        description: 'number of nodes; 0 starts only the control plane (default 3)',
      },
      {
        flags: '--sim <count>',
        description:
          'number of simulated nodes, which do not really run tasks; changes the default of --nodes to 0',
      },
      {
        flags: '--etcd [members]',
        description:
          'store data in a local etcd instead of the default embedded store; optionally specify the number of etcd members (1 if omitted)',
      },
      store,
      {
        flags: '--timeout <duration>',
        description:
          'how long to wait for nodes and jobs to be ready (default 60s, and 5m for the services of a Compose file)',
      },
      { ...driver, default: 'auto' },
      {
        flags: '--port <number>',
        description: 'port of the API server (default 7443, or the next free port)',
      },
      scheduler,
      {
        flags: '--mount <directory>',
        description:
          "mount this host directory at the same path in every container that has no image (such containers run the host's programs); read-only unless written as DIR:rw; may be repeated",
        repeatable: true,
      },
      {
        flags: '--controllers <names>',
        description:
          'controllers to run: * for all, or *,-deployment for all except deployment, so that an external controller can replace it',
      },
      {
        flags: '--mesos [port]',
        description:
          'enable the Mesos API on 127.0.0.1, optionally on the given port (default 5050, or the next free port)',
      },
      {
        flags: '--offline [bool]',
        description:
          'give nodes and tasks no route beyond this machine; the cluster keeps the setting until you pass --offline=false',
      },
      {
        flags: '--monitoring',
        description: 'run Prometheus and Alertmanager as jobs, with alerting rules for the whole cluster',
      },
      ...apiServerFlags,
      {
        flags: '--agent-flag <flag>',
        description: 'pass a flag to every node agent, such as cpu-policy=static; may be repeated',
        repeatable: true,
      },
    ],
    examples:
      '  gantry up\n  gantry up -f manifests/quickstart.yaml\n  gantry up -f compose.yaml\n  gantry up --watch\n  gantry up --etcd 3 --nodes 5\n  gantry up --sim 1000\n  gantry up --mount .:rw',
    load: async () => (await import('./commands/local-cluster.ts')).up,
  },
  {
    name: 'down',
    requires: 'Linux or macOS',
    summary: 'stop and delete a local cluster, keeping the data of its volumes',
    flags: [
      {
        flags: '--keep-data',
        description: "stop the cluster but keep all its data for the next 'gantry up'",
      },
      { flags: '--delete-volumes', description: 'delete the data of its persistent volumes too' },
    ],
    load: async () => (await import('./commands/local-cluster.ts')).down,
  },
  {
    name: 'status',
    summary: 'show cluster health, leaders and problems; for a local cluster, also its processes and logs',
    load: async () => (await import('./commands/local-cluster.ts')).status,
  },
  {
    name: 'store move',
    requires: 'Linux or macOS',
    arguments: '<from> <to>',
    summary:
      "move a cluster's data to another, empty datastore, such as from the embedded database to etcd; stop the cluster's API servers first",
    examples: "  gantry store move embedded:/var/lib/gantry 'etcd://10.0.0.10:2379,10.0.0.20:2379'",
    load: async () => (await import('./commands/local-cluster.ts')).storeMove,
  },
];

/** Flags shared by `gantry server` and `gantry join` that configure this machine. */
const machineFlags: readonly CommandFlag[] = [
  {
    flags: '--address <ip[,ip]>',
    description:
      "this machine's IP address in the cluster (default: its outbound address, or with WireGuard one from a private range); give an IPv4 and an IPv6 address, comma-separated, for dual-stack",
  },
  {
    flags: '--external-address <ip>',
    description:
      'public IP address that NAT forwards to this machine (default: the public address of one of its interfaces)',
  },
  {
    flags: '--trusted-networks <list>',
    description:
      "who may connect to etcd, the agent, DNS and the ports of tasks on this machine, besides the cluster's machines: CIDRs and the word private, or all (default: private in a new cluster; a joining machine takes the servers' value)",
  },
  {
    flags: '--node-name <name>',
    description: "name of this machine's node (default: the host name without its domain)",
  },
  driver,
  {
    flags: '--agent-flag <flag>',
    description: 'pass a flag to the node agent, such as cpu-policy=static; may be repeated',
    repeatable: true,
  },
  {
    flags: '--timeout <duration>',
    description: 'how long to wait for all components to be ready',
    default: '60s',
  },
  { flags: '--foreground', description: 'run in the foreground until Ctrl-C; tasks keep running afterwards' },
  {
    flags: '--ignore-preflight-errors <checks>',
    description:
      "continue although these checks of 'gantry doctor' fail: all, or a list such as ports,ranges",
  },
];
const rangeFlags: readonly CommandFlag[] = [
  {
    flags: '--cluster-cidr <range[,range]>',
    description:
      'address range of the tasks in a new cluster, at most one per IP family; each node gets a /24 or /64 of it (default 10.64.0.0/12)',
  },
  {
    flags: '--service-cidr <range[,range]>',
    description:
      'address range of the Services in a new cluster, at most one per IP family (default 10.96.0.0/16)',
  },
];
export const directoryFlags: readonly CommandFlag[] = [
  {
    flags: '--config-dir <dir>',
    description: "directory for this machine's certificates and kubeconfigs",
    default: '/etc/gantry',
  },
  {
    flags: '--data-dir <dir>',
    description: "directory for the cluster's database, images, volumes and logs",
    default: '/var/lib/gantry',
  },
  {
    flags: '--run-dir <dir>',
    description: 'directory for runtime state that does not survive a reboot',
    default: '/run/gantry',
  },
];

export const machineRows: readonly CommandRow[] = [
  {
    name: 'server',
    requires: 'Linux',
    summary:
      'create a cluster with this machine as its first server, or restart any components that are not running',
    flags: [
      agent,
      { flags: '--no-agent', description: 'do not run tasks on this machine' },
      { flags: '--port <number>', description: 'port of the API server (default 6443)' },
      {
        flags: '--tls-san <name>',
        description: "additional host name or IP address for the API server's certificate; may be repeated",
        repeatable: true,
      },
      {
        flags: '--wireguard',
        description:
          'encrypt the traffic between machines (default in a new cluster whose first server is public)',
      },
      { flags: '--no-wireguard', description: 'leave the traffic between machines unencrypted' },
      ...rangeFlags,
      {
        flags: '--load-balancer-addresses <list>',
        description:
          "addresses on the machines' local network to assign to LoadBalancer services, such as 192.168.1.200-192.168.1.250,2001:db8::100/120, or nodes for the nodes' own addresses (default in a new cluster: nodes)",
      },
      scheduler,
      {
        flags: '--acme-directory <url>',
        description:
          "directory URL of the ACME CA that issues ingress certificates (default: use the cluster's own CA)",
      },
      { flags: '--acme-email <address>', description: 'contact email address for notices from the ACME CA' },
      { flags: '--acme-agree-to-terms', description: "agree to the ACME CA's terms of service" },
      {
        flags: '--acme-ca-file <file>',
        description: 'CA certificate for verifying the ACME server, if it uses a private CA',
      },
      {
        flags: '--recover-quorum',
        description:
          'after permanently losing a majority of the servers, continue with this server as the only etcd member',
      },
      store,
      ...apiServerFlags,
      ...machineFlags,
      ...directoryFlags,
    ],
    examples: '  gantry server\n  gantry server --name prod --no-agent --tls-san api.example.com',
    load: async () => (await import('./commands/machine.ts')).server,
  },
  {
    name: 'join',
    requires: 'Linux',
    arguments: '[address]',
    summary:
      'join this machine to an existing cluster as a node or an additional server; the address is that of an existing server',
    flags: [
      {
        flags: '--token <token>',
        description: "join token, as printed by 'gantry server' or 'gantry token create'",
      },
      {
        flags: '--token-file <file>',
        description:
          'file with the join token, or - for standard input; unlike --token, this hides the token from other local users who can see the process list',
      },
      {
        flags: '--server',
        description: "join as a control plane server; requires a token from 'gantry token create --server'",
      },
      agent,
      {
        flags: '--no-agent',
        description: 'when joining as a control plane server (--server), do not run tasks on this machine',
      },
      { flags: '--port <number>', description: 'with --server, port of the API server (default 6443)' },
      ...apiServerFlags,
      ...machineFlags,
      ...directoryFlags,
    ],
    examples: '  gantry join 10.0.0.10 --token 4xk2pq.…\n  gantry join 10.0.0.10 --token 4xk2pq.… --server',
    load: async () => (await import('./commands/machine.ts')).join,
  },
  {
    name: 'doctor',
    summary: 'check this machine and the cluster for problems, and say how to fix them',
    flags: [
      { flags: '-o, --output <format>', description: 'output format: json' },
      {
        flags: '--only <subject>',
        description: 'check only this machine (host), or only the cluster of the current context',
        choices: ['host', 'cluster'],
      },
      {
        flags: '--role <role>',
        description: 'what this machine is to become, if it is not part of a cluster yet (default: server)',
        choices: ['server', 'node'],
      },
      {
        flags: '--test',
        description:
          'test DNS, Services, traffic between nodes, a volume, logs and exec with tasks on every node, in kube-system or the namespace of -n',
      },
      {
        flags: '--bundle [file]',
        description:
          'write what a bug report needs, without Secrets, to a new archive (default: gantry-bundle-TIME.tar.gz)',
      },
      ...rangeFlags,
      ...directoryFlags,
    ],
    examples:
      '  gantry doctor\n  gantry doctor --role node\n  gantry doctor --only cluster -o json\n  gantry doctor --test\n  gantry doctor --bundle',
    load: async () => (await import('./commands/doctor.ts')).doctor,
  },
  {
    name: 'upgrade',
    // Windows would drop the file modes of the build that the command unpacks and uploads.
    requires: 'Linux or macOS',
    summary: 'perform a rolling upgrade of all machines to another Gantry build while tasks keep running',
    flags: [
      {
        flags: '--to <path>',
        description:
          'the Gantry build to install: a release archive, a source checkout, or the npm package or its archive (default: the build running this command)',
      },
      {
        flags: '--at-once <count>',
        description:
          'number of nodes to upgrade in parallel once the first node is upgraded; servers are always upgraded one at a time',
        default: '1',
      },
      {
        flags: '--dry-run',
        description: 'make the checks and print the upgrade notes, but change no machine',
      },
      {
        flags: '--force',
        description: 'install the build even if it lacks kinds or fields that stored objects use',
      },
      ...directoryFlags,
    ],
    examples: '  gantry upgrade\n  gantry upgrade --to ./gantry-0.3.0-linux-x64.tar.gz --at-once 20',
    load: async () => (await import('./commands/machine.ts')).upgrade,
  },
  {
    name: 'leave',
    requires: 'Linux',
    summary: 'remove this machine from its cluster, and delete its certificates, data store, images and logs',
    flags: [
      {
        flags: '--timeout <duration>',
        description: "how long to wait for this machine's tasks to terminate",
        default: '40s',
      },
      {
        flags: '--force',
        description:
          "leave even if this is the only server, which deletes the cluster's state; volume data is kept",
      },
      {
        flags: '--keep-volumes',
        description: 'leave even if this machine holds volume data, and keep the data on disk',
      },
      {
        flags: '--delete-volumes',
        description: 'leave even if this machine holds volume data, and delete the data',
      },
      ...directoryFlags,
    ],
    load: async () => (await import('./commands/machine.ts')).leave,
  },
];
