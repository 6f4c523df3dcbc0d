import { describe, expect, it } from 'vitest';
import { Job, PersistentVolumeClaim, Service, StorageClass, Task } from '../../../../api/kinds/resources.ts';
import type { ContainerUse, LimitReport, ProcessUse } from '../../../../api/kinds/tasks/limit-report.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import { faultsIn } from '../../../../operations/why/limits/judge.ts';
import { ObjectGraph } from '../../../../operations/why/object-graph.ts';

const mebibyte = 2 ** 20;
const namespace = 'shop';
const metadata = (name: string) => ({ namespace, name, uid: name });

function workload(name: string, at: number, more = {}): [Job, Task] {
  const resources = { requests: { cpu: '50m' }, limits: { cpu: '1', memory: '100Mi' } };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const spec = {
    nodeName: 'n1',
    claimPaths: { data: '/data' },
    hostNetwork: false,
    containers: [{ name: 'main', resources }],
    volumes,
    ...more,
  };
  const owner = { apiVersion: Job.apiVersion, kind: 'Job', name, uid: name, controller: true };
  const task = {
    metadata: { ...metadata(`${name}-0`), ownerReferences: [owner] },
    spec,
    status: { phase: 'Running', addresses: [`10.0.0.${at}`] },
  };
  return [
    { ...owner, metadata: metadata(name), spec: { type: 'Service', template: { spec } }, status: {} },
    { apiVersion: Task.apiVersion, kind: 'Task', ...task },
  ] as never;
}

const [[webJob, web], [dbJob, db], report] = [workload('web', 1), workload('db', 2), workload('report', 3)];
const [pairJob, pair] = workload('pair', 4, {
  resources: { limits: { cpu: '1', memory: '100Mi' } },
  containers: ['main', 'helper'].map((name) => ({ name, resources: {} })),
});
const storage = { storage: '128Mi' };
const objects = [
  ...[webJob, web, dbJob, db, ...report, pairJob, pair],
  {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: metadata('data'),
    spec: { storageClassName: 'local', accessModes: [], resources: { requests: storage } },
    status: { capacity: storage },
  },
  {
    apiVersion: StorageClass.apiVersion,
    kind: 'StorageClass',
    metadata: { name: 'local' },
    allowVolumeExpansion: true,
  },
] as KubeObject[];

interface Case extends Partial<Omit<LimitReport, 'node'>> {
  container?: Partial<ContainerUse>;
  process?: Partial<ProcessUse>;
  node?: Partial<LimitReport['node']>;
  server?: Task;
  /** What the client and the measured server log. */
  webLog?: string;
  dbLog?: string;
}

/** Returns the faults of the server, by default `db`, each as its verdict, origin, message and fix. */
function judge({ container, process, node, webLog, dbLog, server = db, ...rest }: Case): string[] {
  const idle = {
    runShare: 0,
    waitShare: 0,
    blockedShare: 0,
    sleepsIn: [],
    ulimits: { nofile: 1e6 },
    openFiles: 9,
  };
  const processes = [
    { pid: 1, name: 'postgres', threads: 1, residentBytes: 1, addressSpaceBytes: 1, ...idle, ...process },
  ];
  const measured: LimitReport = {
    sampleMs: 1000,
    containers: [{ name: 'main', processes, ...container }],
    mounts: [],
    gaps: [],
    node: { timeMs: 0, users: [], ...node },
    ...rest,
  };
  const logs = new Map(
    Object.entries({ 'web-0': webLog, 'db-0': dbLog }).map(([uid, line]) => [
      uid,
      { container: 'main', lines: line ? [line] : [] },
    ]),
  );
  const kinds = [Job, Task, Service, PersistentVolumeClaim, StorageClass];
  const graph = new ObjectGraph(objects, { nowMs: 0, kinds, logs, defaultNamespace: namespace });
  const cause = webLog ? { reason: 'RequestsFailing', message: 'requests fail', isSymptom: true } : undefined;
  const subject = {
    object: webJob,
    chain: [webJob],
    cause,
    tasks: [web],
    dependencies: [],
    servers: [server],
  };
  return faultsIn([{ task: server, report: measured }], subject, graph).map(
    ({ certainty, isRisk, isSymptom, origin, message, fix }) =>
      `${isRisk ? 'Risk' : certainty}${isSymptom ? ' symptom' : ''} at ${origin.name}: ${message} => ${fix?.command}`,
  );
}

const timeout = 'Error: query timed out';
const otherError = 'Error: column "items" does not exist';
const cpu = (usedMilli: number, throttledShare = 0) => ({
  usedMilli,
  throttledShare,
  throttledShareSinceStart: 0,
});
const memory = (held: number, more = {}) => ({
  limitBytes: 100 * mebibyte,
  heldBytes: held * mebibyte,
  sharedBytes: 0,
  oomKills: 0,
  newLimitHits: 0,
  newRefaults: 0,
  ...more,
});
const volume = (free: number, inodesFree = 900, more = {}): Case => ({
  mounts: [
    {
      path: '/data',
      volume: 'data',
      medium: 'Own',
      space: { capacityBytes: 128 * mebibyte, availableBytes: free * mebibyte, inodes: 1000, inodesFree },
      ...more,
    },
  ],
});
const listening = (connections: number, unaccepted = 0, newOverflows = 0): Case => ({
  network: {
    listeners: [
      {
        port: 5432,
        connections,
        unaccepted,
        unread: 0,
        closeWait: 0,
        peers: [{ address: '10.0.0.3', connections }],
      },
    ],
    destinations: [],
    newOverflows,
  },
});
const user = (amounts: object) => ({
  namespace,
  name: 'report-0',
  cpuMilli: 0,
  memoryBytes: 0,
  pids: 0,
  diskBytesPerSecond: 0,
  storedBytes: 0,
  inodes: 0,
  ...amounts,
});
const busy = { cpu: { cores: 2, busyShare: 1 } };
const starved: Case = { container: { cpu: cpu(10) }, process: { waitShare: 0.95, runShare: 0.01 } };
const throttled: Case = { container: { cpu: cpu(1000, 0.9) } };
const killed = (oomKillAgeMs: number): Case => ({
  container: { memory: memory(10, { oomKills: 1 }), oomKillAgeMs },
});

describe('a limit that is hit', () => {
  it.each<[string, Case, RegExp]>([
    ['bytes', volume(0, 0), /^Known at data: .* is full: 128Mi of 128Mi .*"storage":"256Mi"/],
    ['inodes', volume(60, 0), /^Known at data: .* no free inodes: 1000 of 1000 .*"storage":"640Mi"/],
    [
      'a write that does not fit',
      { ...volume(12), webLog: 'Error: No space left on device' },
      /^Known at data/,
    ],
    [
      "the node's disk",
      volume(0, 900, { medium: 'Node' }),
      /^Known at n1: the disk of node n1 is full.*undefined$/,
    ],
    ['a read-only volume', volume(60, 900, { isReadOnly: true }), /^Known at data: .*mounted read-only/],
    [
      '/dev/shm',
      {
        ...volume(128, 900, { path: '/dev/shm', volume: undefined }),
        dbLog: 'ERROR: could not resize shared memory segment: No space left on device',
      },
      /^Known at db: \/dev\/shm .* too small/,
    ],
    ['throttling', { ...throttled, webLog: timeout }, /^Known at db: .*throttled 90% .* --limits cpu=2$/],
    [
      'thrashing',
      { container: { memory: memory(95, { newLimitHits: 9, newRefaults: 900 }) }, webLog: timeout },
      /^Known .*thrashes.*memory=200Mi$/,
    ],
    ['an OOM kill', { ...killed(5000), webLog: otherError }, /^Known .*out of memory.*memory=200Mi$/],
    [
      'zombies',
      { container: { pids: { limit: 20, used: 20, refusals: 1, newRefusals: 0 } } },
      /^Known .*19 are zombies.*pids=256$/,
    ],
    [
      'open files',
      { ...listening(60), process: { openFiles: 64, socketShare: 1, ulimits: { nofile: 64 } } },
      /^Known .*nofile\) is 64; job\/report holds 60/,
    ],
    [
      'a file size',
      { process: { ulimits: { fsize: mebibyte } }, dbLog: 'ERROR: File too large' },
      /^Known .*ulimit fsize/,
    ],
    [
      "a server's connections",
      { ...listening(97), webLog: 'Error: sorry, too many clients already' },
      /^Known at report: .*job\/report holds 97 => undefined/,
    ],
    [
      'an accept queue',
      { ...listening(3, 0, 40), webLog: timeout },
      /^Known at db: the accept queue .* dropped 40/,
    ],
    [
      'conntrack',
      { node: { conntrack: { used: 99, limit: 100, newRefusals: 5 }, users: [user({ sockets: 80 })] } },
      /^Known at report: .*conntrack.*job\/report has 80 sockets/,
    ],
    [
      'a stopped process',
      { process: { isStopped: true } },
      /^Known .* => gantry exec task\/db-0 -c main -- sh -c 'kill -CONT 1'$/,
    ],
    [
      'a frozen container',
      { container: { isFrozen: true }, process: { blockedShare: 1 }, webLog: timeout },
      /^Known .*is frozen/,
    ],
    [
      'a clock',
      { node: { clockOffsetMs: -600_000 }, dbLog: 'error: certificate is not yet valid' },
      /^Known at n1: .*600s behind/,
    ],
  ])('is known for %s', (_what, given, fault) => {
    expect(judge(given)).toEqual([expect.stringMatching(fault)]);
  });

  it('explains connections that wait, which are only a symptom', () => {
    expect(judge({ ...listening(3, 3), process: { runShare: 0.5, waitShare: 0.5 } })).toEqual([
      expect.stringMatching(/^Known at db: process postgres .* without pause/),
      expect.stringMatching(/^Known symptom at db: .*does not accept connections on port 5432/),
    ]);
  });
});

describe('a limit that causes no failure', () => {
  it.each<[string, Case]>([
    ['an almost full volume', { ...volume(12), webLog: timeout }],
    ['high memory use', { container: { memory: memory(95) }, webLog: timeout }],
    ['throttling of a healthy task', throttled],
    ['throttling beside another error', { ...throttled, webLog: otherError }],
    ['an old OOM kill', { ...killed(900_000), webLog: otherError }],
    ['a wrong clock', { node: { clockOffsetMs: 60_000 }, webLog: timeout }],
  ])('is only a risk: %s', (_what, given) => {
    expect(judge(given)).toEqual([expect.stringMatching(/^Risk /)]);
  });

  it.each<[string, Case]>([
    ['an idle task', {}],
    ['a machine that is merely busy', { ...starved, node: busy, webLog: timeout }],
    ['a busy disk beside another error', { process: { blockedShare: 1 }, webLog: otherError }],
    [
      'a cache that turns over',
      { container: { memory: memory(20, { newLimitHits: 9, newRefaults: 900 }) }, webLog: timeout },
    ],
    ['many connections', { ...listening(500), webLog: otherError }],
    ['a low limit of files', { process: { ulimits: { nofile: 1024 } }, webLog: otherError }],
  ])('is not reported: %s', (_what, given) => {
    expect(judge(given)).toEqual([]);
  });
});

describe('a neighbour that takes the CPUs', () => {
  const crowded = (users: LimitReport['node']['users']): Case => ({
    ...starved,
    node: { ...busy, tasks: { cpu: cpu(1900) }, users },
    webLog: timeout,
  });

  it('is suspected by name', () => {
    expect(judge(crowded([user({ cpuMilli: 1800 })]))).toEqual([
      expect.stringMatching(
        /^Suspected at report: .*job\/report uses 1800m.* job\/db -c main --requests cpu=250m$/,
      ),
    ]);
  });

  it('stays anonymous if the user may not see it', () => {
    expect(judge(crowded([]))).toEqual([
      expect.stringMatching(/^Suspected at db: .*other tasks use most of them/),
    ]);
  });
});

it('a limit that containers share is reported once, with their total and a command that raises it', () => {
  const containers = [
    { name: 'main', processes: [], memory: memory(55), cpu: cpu(100, 0.9) },
    { name: 'helper', processes: [], memory: memory(40), cpu: cpu(900, 0.9) },
  ];
  const withOnly = (resource: 'cpu' | 'memory'): string[] =>
    judge({
      server: pair,
      webLog: timeout,
      containers: containers.map(({ name, processes, ...use }) => ({
        name,
        processes,
        [resource]: use[resource],
      })),
    });
  expect(withOnly('memory')).toEqual([
    expect.stringMatching(
      /use 95% of their shared memory limit of 100Mi, and main uses 55Mi.*spec\/resources\/limits\/memory","value":"200Mi"/,
    ),
  ]);
  expect(withOnly('cpu')).toEqual([
    expect.stringMatching(
      /container helper .* by its task's CPU limit of 1000m.*spec\/resources\/limits\/cpu","value":"2"/,
    ),
  ]);
});
