/** Rows of the command table: clusters on this machine, and this machine in a cluster on several. */
import type { CommandRow } from './command.ts';
import { type CommandFlag, filename } from './command-flags.ts';

const driver: CommandFlag = {
  flags: '--driver <name>',
  description: 'how tasks run: in containers (oci, cri) or as plain processes (unconfined)',
  choices: ['auto', 'oci', 'cri', 'unconfined'],
};
const store: CommandFlag = {
  flags: '--store <url>',
  description: 'store data in an existing etcd: etcd://host:2379,…',
};
const agent: CommandFlag = { flags: '--agent', description: 'run tasks on this machine too (default)' };

const apiServerFlags: readonly CommandFlag[] = [
  {
    flags: '--audit-policy-file <file>',
    description: 'which requests the API server writes to its audit log: a Kubernetes audit Policy',
  },
  {
    flags: '--apiserver-flag <flag>',
    description: 'set a limit of the API server, such as namespace-storage-limit=2Gi; may be repeated',
    repeatable: true,
  },
];

export const localClusterRows: readonly CommandRow[] = [
  {
    name: 'up',
    summary: 'start a local cluster, or whatever part of it is not running',
    flags: [
      {
        ...filename,
        description: 'apply this manifest once the cluster is up, and wait for its jobs; may be repeated',
      },
      {
        flags: '--nodes <count>',
        description: 'number of nodes; 0 starts only the control plane (default 3)',
      },
      {
        flags: '--sim <count>',
        description:
          'number of simulated nodes, on which tasks only seem to run (then --nodes is 0 by default)',
      },
      {
        flags: '--etcd [members]',
        description:
          'store data in a local etcd with this many members (default 1) instead of the embedded store',
      },
      store,
      {
        flags: '--wait <duration>',
        description: 'how long to wait for nodes and jobs to be ready',
        default: '60s',
      },
      { ...driver, default: 'auto' },
      { flags: '--port <number>', description: 'port of the API server (default: any free port)' },
      {
        flags: '--scheduler <name=profile>',
        description:
          "run another scheduler, or 'default-scheduler' with another profile (spread, ours.yaml); may be repeated",
        repeatable: true,
      },
      {
        flags: '--mount <directory>',
        description:
          'show tasks without an image this directory where it is, to read, or as DIR:rw to write; may be repeated',
        repeatable: true,
      },
      {
        flags: '--controllers <names>',
        description:
          'which controllers run: * for all, *,-deployment for all but that one, whose kind others look after',
      },
      {
        flags: '--mesos [port]',
        description:
          'serve schedulers that were written for Mesos, on this port of 127.0.0.1 (default 5050, or the next that is free)',
      },
      {
        flags: '--monitoring',
        description: 'run Prometheus and Alertmanager as jobs, with alerts for all of the cluster',
      },
      ...apiServerFlags,
      {
        flags: '--agent-flag <flag>',
        description: 'pass a flag to every node agent, such as cpu-policy=static; may be repeated',
        repeatable: true,
      },
    ],
    examples:
      '  gantry up\n  gantry up -f manifests/quickstart.yaml\n  gantry up --etcd 3 --nodes 5\n  gantry up --sim 1000\n  gantry up --mount .:rw',
    load: async () => (await import('./commands/local-cluster.ts')).up,
  },
  {
    name: 'down',
    summary: 'stop a local cluster and remove it; the data of its volumes is kept',
    flags: [
      { flags: '--keep-data', description: "keep the whole cluster for the next 'gantry up'" },
      { flags: '--delete-volumes', description: 'delete the data of its persistent volumes too' },
    ],
    load: async () => (await import('./commands/local-cluster.ts')).down,
  },
  {
    name: 'status',
    summary: 'show how a cluster is doing: who leads, what to see to; of a local one, its processes and logs',
    load: async () => (await import('./commands/local-cluster.ts')).status,
  },
  {
    name: 'store move',
    arguments: '<from> <to>',
    summary: 'move all data of a cluster into another, empty store, while its API servers are stopped',
    examples: "  gantry store move embedded:/var/lib/gantry 'etcd://10.0.0.10:2379,10.0.0.20:2379'",
    load: async () => (await import('./commands/local-cluster.ts')).storeMove,
  },
];

/** Of a machine: what it runs, and where it keeps what. */
const machineFlags: readonly CommandFlag[] = [
  {
    flags: '--address <ip[,ip]>',
    description:
      'where other machines reach this one (default: its address on the way out); with a comma, one of each IP family: then tasks and services have both',
  },
  { flags: '--node-name <name>', description: "name of this machine's node (default: the host name)" },
  driver,
  {
    flags: '--agent-flag <flag>',
    description: 'pass a flag to the node agent, such as cpu-policy=static; may be repeated',
    repeatable: true,
  },
  { flags: '--wait <duration>', description: 'how long to wait until all is ready', default: '60s' },
  { flags: '--foreground', description: 'run until Ctrl-C, instead of in the background; tasks run on' },
];
export const directoryFlags: readonly CommandFlag[] = [
  {
    flags: '--config-dir <dir>',
    description: 'who this machine is: certificates, kubeconfigs',
    default: '/etc/gantry',
  },
  { flags: '--data-dir <dir>', description: 'store, images, volumes, logs', default: '/var/lib/gantry' },
  { flags: '--run-dir <dir>', description: 'what does not outlive a reboot', default: '/run/gantry' },
];

export const machineRows: readonly CommandRow[] = [
  {
    name: 'server',
    summary: 'make this machine the first of a cluster, or start whatever of it is not running',
    flags: [
      agent,
      { flags: '--no-agent', description: 'run none' },
      { flags: '--port <number>', description: 'port of the API server (default 6443)' },
      {
        flags: '--tls-san <name>',
        description: 'another name or address by which the API server is reached; may be repeated',
        repeatable: true,
      },
      {
        flags: '--load-balancer-addresses <list>',
        description:
          'which services of type LoadBalancer get one of, on the link of the machines: 192.168.1.200-192.168.1.250,2001:db8::100/120',
      },
      {
        flags: '--acme-directory <url>',
        description: 'authority that signs for hosts of ways in (default: one of the cluster itself)',
      },
      { flags: '--acme-email <address>', description: 'where it writes to when something is wrong' },
      { flags: '--acme-agree-to-terms', description: 'you have read its terms of service, and agree' },
      {
        flags: '--acme-ca-file <file>',
        description: 'who signed its own certificate, if it is a private one',
      },
      {
        flags: '--recover-quorum',
        description:
          'after a majority of the servers is lost for good: continue with this one as the only etcd member',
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
    arguments: '[address]',
    summary: 'make this machine a node, or another server, of the cluster that has a server there',
    flags: [
      { flags: '--token <token>', description: "as 'gantry server' and 'gantry token create' print it" },
      {
        flags: '--token-file <file>',
        description: 'where it stands, or - for standard input: all users of a machine see its command lines',
      },
      {
        flags: '--server',
        description: "become a server too; 'gantry token create --server' makes the token",
      },
      agent,
      { flags: '--no-agent', description: 'run none, as a server' },
      { flags: '--port <number>', description: 'of a server: port of the API server (default 6443)' },
      ...apiServerFlags,
      ...machineFlags,
      ...directoryFlags,
    ],
    examples: '  gantry join 10.0.0.10 --token 4xk2pq.…\n  gantry join 10.0.0.10 --token 4xk2pq.… --server',
    load: async () => (await import('./commands/machine.ts')).join,
  },
  {
    name: 'upgrade',
    summary:
      'have all machines of the cluster run another build of Gantry, one after the other; tasks run on',
    flags: [
      {
        flags: '--to <path>',
        description:
          'a checkout, an installed package, or an archive of one (default: the build of this command)',
      },
      {
        flags: '--at-once <count>',
        description: 'nodes, after the first one; servers go one by one',
        default: '1',
      },
      ...directoryFlags,
    ],
    examples: '  gantry upgrade\n  gantry upgrade --to ./gantry-0.2.0.tgz --at-once 20',
    load: async () => (await import('./commands/machine.ts')).upgrade,
  },
  {
    name: 'leave',
    summary: 'take this machine out of its cluster, and remove its certificates, store, images and logs',
    flags: [
      { flags: '--timeout <duration>', description: 'how long its tasks may take to end', default: '40s' },
      {
        flags: '--force',
        description: 'leave even if this is the only server, which deletes the store; volume data is kept',
      },
      {
        flags: '--keep-volumes',
        description: 'leave even if it holds volume data, and keep that on its disk',
      },
      { flags: '--delete-volumes', description: 'leave even if it holds volume data, and delete that' },
      ...directoryFlags,
    ],
    load: async () => (await import('./commands/machine.ts')).leave,
  },
];
