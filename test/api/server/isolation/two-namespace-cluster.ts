/**
 * An API server and a real node agent with two namespaces. All data in `team-b` contains a marker: an object
 * of every namespaced kind in discovery, logs (live, retained and archived), usage, object history and the
 * journal.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { issueCertificate } from '../../../../api/server/access/pki.ts';
import { createAgentClient } from '../../../../api/server/agents/agent-client.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { encodeObject } from '../../../../api/server/objects/object-bytes.ts';
import { componentNames, type User } from '../../../../api/server/user.ts';
import { onClock } from '../../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { copyName } from '../../../../nodeagent/logs/archive/copied-log.ts';
import { DirectoryArchive } from '../../../../nodeagent/logs/archive/directory-archive.ts';
import { logStart } from '../../../../nodeagent/logs/archive/log-chunks.ts';
import { RetainedLogs } from '../../../../nodeagent/logs/retained-logs.ts';
import { AgentServer } from '../../../../nodeagent/server.ts';
import type { TaskRecord } from '../../../../nodeagent/task/task-record.ts';
import { eventually } from '../../../kit/eventually.ts';
import { record, task } from '../../../kit/nodeagent-objects.ts';
import { testAuthority } from '../../../kit/test-authority.ts';
import { admin, jobDraft, TestServer, taskDraft } from '../test-server.ts';
import {
  collectionUrl,
  discoverRoutes,
  type Guesses,
  objectName,
  objectUrl,
  type Request,
  type Route,
} from './routes.ts';

/** The text that marks the data of `team-b`. No request contains it, so a response cannot simply echo it. */
export const marker = 'marker-7f3a9c';
export const ownNamespace = 'team-a';
export const markedNamespace = 'team-b';

export interface Response {
  status: number;
  /** The headers and the body, serialized as one string. */
  text: string;
}

export const userNamed = (name: string): User => ({ name, groups: ['system:authenticated'] });

const containers = [{ name: 'main', image: 'busybox' }];
const template = { metadata: { labels: { app: 'a' } }, spec: { containers } };
const workload = { spec: { selector: { matchLabels: { app: 'a' } }, template } };
const batchJob = { spec: { template: { spec: { containers, restartPolicy: 'Never' } } } };
const autoscaler = {
  spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' }, maxReplicas: 2 },
};

/**
 * The fields that a valid object needs besides its metadata, keyed by `apiVersion kind`. Only kinds whose
 * spec the server reads need an entry.
 */
const required: Readonly<Record<string, object>> = {
  'gantry.dev/v1 Job': jobDraft(objectName),
  'gantry.dev/v1 Task': taskDraft(objectName),
  'gantry.dev/v1 CronWorkflow': { spec: { schedule: '@yearly', workflowSpec: { template: objectName } } },
  'gantry.dev/v1 FleetDeployment': {
    spec: {
      clusters: [{ name: 'a' }],
      selector: { matchLabels: { app: 'a' } },
      template: { metadata: { labels: { app: 'a' } }, spec: { containers: [{ name: 'a', image: 'a' }] } },
    },
  },
  'gantry.dev/v1 Backfill': {
    spec: { cronWorkflowName: objectName, from: '2029-01-01T00:00:00Z', to: '2029-01-02T00:00:00Z' },
  },
  'gantry.dev/v1 VolumeBackup': { spec: { claimName: 'a' } },
  'gantry.dev/v1 VolumeBackupSchedule': { spec: { schedule: '@daily' } },
  'gantry.dev/v1 VolumeRestore': { spec: { claimName: 'a', backupName: 'a' } },
  'gantry.dev/v1 VolumeMove': { spec: { claimName: objectName } },
  'gantry.dev/v1 StoredImage': { repository: 'target' },
  'gantry.dev/v1 Upload': { data: 'AAAA' },
  'v1 Pod': { spec: { containers } },
  'v1 Service': { spec: { ports: [{ port: 80 }] } },
  'v1 ReplicationController': { spec: { template } },
  'v1 PodTemplate': { template },
  'v1 PersistentVolumeClaim': {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  },
  'snapshot.storage.k8s.io/v1 VolumeSnapshot': {
    spec: { source: { persistentVolumeClaimName: objectName } },
  },
  'apps/v1 Deployment': workload,
  'apps/v1 ReplicaSet': workload,
  'apps/v1 StatefulSet': workload,
  'apps/v1 DaemonSet': workload,
  'autoscaling/v1 HorizontalPodAutoscaler': autoscaler,
  'autoscaling/v2 HorizontalPodAutoscaler': autoscaler,
  'batch/v1 Job': batchJob,
  'batch/v1 CronJob': { spec: { schedule: '0 0 1 1 *', jobTemplate: batchJob } },
  'discovery.k8s.io/v1 EndpointSlice': { addressType: 'IPv4', endpoints: [] },
  'gateway.networking.k8s.io/v1 Gateway': {
    spec: { gatewayClassName: 'other', listeners: [{ name: 'http', port: 80, protocol: 'HTTP' }] },
  },
  'networking.k8s.io/v1 Ingress': {
    spec: { defaultBackend: { service: { name: 'a', port: { number: 80 } } } },
  },
  'rbac.authorization.k8s.io/v1 RoleBinding': {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'a' },
  },
};

export class TwoNamespaceCluster {
  readonly clock = new VirtualClock(Date.parse('2030-01-07T12:00:00Z'));
  server!: TestServer;
  routes: Route[] = [];
  guesses!: Guesses;
  readonly #records: TaskRecord[] = [];
  readonly #closers: (() => unknown)[] = [];
  #directory = '';
  #keptLogs!: RetainedLogs;
  #archive!: DirectoryArchive;

  static async start(): Promise<TwoNamespaceCluster> {
    const cluster = new TwoNamespaceCluster();
    await cluster.#startServers();
    cluster.routes = await discoverRoutes(cluster.server);
    await cluster.fill(ownNamespace, 'own');
    const uids = await cluster.fill(markedNamespace, marker);
    await cluster.measure();
    const { revision } = await cluster.server.store.status();
    cluster.guesses = { namespace: markedNamespace, revision, atMs: cluster.clock.now(), uids };
    return cluster;
  }

  async close(): Promise<void> {
    for (const close of this.#closers.reverse()) await close();
  }

  /** The routes of namespaced resources that store objects. */
  get storedRoutes(): Route[] {
    return this.routes.filter(
      (route) => route.namespaced && !route.subresource && route.verbs.includes('watch'),
    );
  }

  /** Sends a request as `user`. A watch ends after its initial events. */
  async send(
    { method, url, body, contentType = 'application/json' }: Request,
    user = admin,
  ): Promise<Response> {
    const signal = /watch[=/]/.test(url) ? AbortSignal.abort() : new AbortController().signal;
    const headers: Record<string, string> = body === undefined ? {} : { 'content-type': contentType };
    const { status, ...rest } = await this.server.raw(method, url, body, { user, headers, signal });
    return { status, text: JSON.stringify(rest) };
  }

  async bind(user: User, role: string, namespace: string): Promise<void> {
    const apiGroup = 'rbac.authorization.k8s.io';
    await this.#create(`/apis/${apiGroup}/v1/namespaces/${namespace}/rolebindings`, {
      metadata: { name: user.name },
      roleRef: { apiGroup, kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'User', name: user.name }],
    });
    await this.server.get('/api/v1/namespaces');
  }

  /**
   * Creates the namespace with `text` in all its data. Returns the uids of a live, a retained and an archived
   * log.
   */
  async fill(namespace: string, text: string): Promise<string[]> {
    const annotations = { note: text };
    await this.#create('/api/v1/namespaces', { metadata: { name: namespace, annotations } });
    const tasks = `/apis/gantry.dev/v1/namespaces/${namespace}/tasks`;
    // Put the text into a name too, to detect leaks in responses that contain only names.
    const named = `${text}-0-0`;
    const live: Task[] = [];
    for (const name of [objectName, named]) {
      const { spec } = taskDraft(name) as Task;
      const draft = { metadata: { name, annotations }, spec: { ...spec, job: text, index: 0, attempt: 0 } };
      await this.#create(tasks, draft);
      await this.#create(`${tasks}/${name}/binding`, { target: { name: 'n1' } });
      live.push(
        (await this.server.mergePatch(`${tasks}/${name}/status`, { status: { phase: 'Running' } })).body,
      );
    }
    await this.#create(`/api/v1/namespaces/${namespace}/configmaps`, { metadata: { name: text } });
    for (const route of this.storedRoutes) await this.#seed(route, namespace, annotations);
    // An update adds an entry to the history of each object.
    for (const plural of ['configmaps', 'secrets'])
      await this.server.mergePatch(`/api/v1/namespaces/${namespace}/${plural}/${objectName}`, {
        data: { key: 'dHdv' },
      });
    return this.#writeLogs(live, text);
  }

  /** Deletes the namespace and its contents, as the namespace controller and the agent would. */
  async delete(namespace: string): Promise<void> {
    const url = `/api/v1/namespaces/${namespace}`;
    const user = userNamed(componentNames.controllers);
    await this.server.delete(url);
    for (const route of this.storedRoutes) {
      await this.server.delete(collectionUrl(route, namespace), { gracePeriodSeconds: 0 }, { user });
      await this.server.mergePatch(objectUrl(route, namespace), { metadata: { finalizers: null } }, { user });
    }
    for (const ended of this.#records.filter(({ task }) => task.metadata.namespace === namespace)) {
      this.#records.splice(this.#records.indexOf(ended), 1);
      await this.#keptLogs.keep(ended);
    }
    await this.server.mergePatch(url, { metadata: { finalizers: null } }, { user });
  }

  /** Advances the clock until the next usage sample is stored. */
  async measure(): Promise<void> {
    const fromMs = this.clock.now() + 1;
    await eventually('usage is measured', async () => {
      const { body } = await this.server.get(`/measurements?of=task&from=${fromMs}`);
      if (body.times.length === 0) await this.clock.advance(10_000);
      return body.times.length > 0;
    });
  }

  async #create(url: string, draft: object): Promise<void> {
    const { status, body } = await this.server.post(url, draft);
    if (status !== 201) throw new Error(`POST ${url}: ${body.message}`);
  }

  async #seed(route: Route, namespace: string, annotations: Record<string, string>): Promise<void> {
    // The object already exists if this route is a view of a kind that was seeded earlier.
    if ((await this.server.get(objectUrl(route, namespace))).status === 200) return;
    const draft = {
      ...required[`${route.apiVersion} ${route.kind}`],
      metadata: { name: objectName, annotations },
    };
    if ((await this.server.post(collectionUrl(route, namespace), draft)).status === 201) return;
    // Write directly to the store, bypassing validation, so that a new kind is covered without an entry in
    // `required`.
    const { apiVersion, kind, plural } = route;
    const metadata = {
      ...draft.metadata,
      namespace,
      uid: randomUUID(),
      creationTimestamp: timestamp(this.clock.now()),
    };
    const group = apiVersion.includes('/') ? apiVersion.split('/')[0]! : '';
    const key = storeKey({ group, plural }, `${namespace}/${objectName}`);
    const value = encodeObject({ group }, { apiVersion, kind, metadata, spec: {}, status: {} });
    await this.server.store.transact({ compares: [], operations: [{ type: 'put', key, value }] });
  }

  async #writeLogs(live: readonly Task[], text: string): Promise<string[]> {
    const line = `${timestamp(this.clock.now())} stdout F ${text}\n`;
    const { metadata } = live[0]!;
    const [kept, archived] = ['kept', 'archived'].map((state) => `${state}-${metadata.uid}`) as [
      string,
      string,
    ];
    const recordOf = (of: Task): TaskRecord => record(of, {}, { starts: 1 });
    const gone = recordOf(task({ metadata: { ...metadata, uid: kept } }));
    const records = live.map(recordOf);
    for (const { uid } of [...records, gone]) {
      await mkdir(join(this.#directory, uid, 'main'), { recursive: true });
      await writeFile(join(this.#directory, uid, 'main', '0.log'), line);
    }
    this.#records.push(...records);
    await this.#keptLogs.keep(gone);
    const owner = { namespace: metadata.namespace!, task: objectName, uid: archived, container: 'main' };
    const piece = { bytes: Buffer.from(line), fromMs: this.clock.now(), next: { ...logStart, pieces: 1 } };
    await this.#archive.put(copyName(owner, { start: 0, format: 'k8s-file' }, piece), gzipSync(piece.bytes));
    return [metadata.uid!, kept, archived];
  }

  async #startServers(): Promise<void> {
    const { clock } = this;
    this.#directory = await mkdtemp(join(tmpdir(), 'gantry-isolation-'));
    this.#closers.push(() => rm(this.#directory, { recursive: true }));
    const { authority } = await testAuthority();
    const subject = { commonName: componentNames.apiServer, hosts: ['127.0.0.1'] };
    const { certPem: cert, keyPem: key } = await issueCertificate(authority, {
      ...subject,
      usage: 'both',
      days: 1,
    });
    const tls = { ca: authority.certPem, cert, key };
    const agent = this.#agent(tls);
    const port = await agent.listen('127.0.0.1', 0);
    const nodeClient = createAgentClient(tls);
    this.server = await onClock(clock, TestServer.start({ clock, nodeClient }));
    this.#closers.push(
      () => agent.close(),
      () => nodeClient.close(),
      () => this.server.close(),
    );
    await this.#create('/api/v1/nodes', { metadata: { name: 'n1' } });
    await this.server.mergePatch('/api/v1/nodes/n1/status', {
      status: {
        allocatable: { cpu: '4', memory: '4Gi', pods: '20' },
        conditions: [{ type: 'Ready', status: 'True' }],
        addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
        daemonEndpoints: { kubeletEndpoint: { Port: port } },
      },
    });
  }

  #agent(tls: { ca: string; cert: string; key: string }): AgentServer {
    const place = { logDirectory: this.#directory, clock: this.clock, logger: silentLogger };
    this.#keptLogs = new RetainedLogs({ ...place, keepMs: 86_400_000, keepBytes: 1e6 });
    this.#archive = new DirectoryArchive(join(this.#directory, 'archive'));
    const usage = {
      cpu: { time: timestamp(this.clock.now()), usageNanoCores: 1e8 },
      memory: { workingSetBytes: 1e6 },
    };
    const podOf = ({ uid, task }: TaskRecord) => ({
      podRef: { uid, name: task.metadata.name },
      ...usage,
      containers: [{ name: 'main', ...usage }],
    });
    const names = async (): Promise<string> => this.#records.map(({ task }) => task.metadata.name).join('\n');
    return new AgentServer({
      ...place,
      nodeName: 'n1',
      tls,
      runtime: { logRotation: 'reopen' },
      records: () => this.#records,
      keptLogs: this.#keptLogs,
      archive: this.#archive,
      parts: [],
      stats: {
        summary: async () => ({ node: usage, pods: this.#records.map(podOf) }),
        resourceMetrics: names,
        containerMetrics: names,
        claimMetrics: names,
        probeMetrics: () => this.#records.map(({ task }) => task.metadata.name).join('\n'),
      },
    });
  }
}
