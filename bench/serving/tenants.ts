/**
 * Whether one tenant can delay the others (guarantee R14). On a real local cluster, a user with the `edit` role
 * submits the worst input for each place in kit/worst-inputs.ts. Meanwhile, another tenant creates one job after
 * another, and each must have its task bound to a node within 2 s. No component may restart.
 */
import { parseArgs } from 'node:util';
import { Job, Namespace, Task } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { HttpsTransport } from '../../client/transport/https-transport.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { type LocalCluster, onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import { peakResidentBytes } from '../kit/process-usage.ts';
import { monitorStalls, type Stall } from '../kit/stall-monitor.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';
import { type Place, places, type Request } from '../kit/worst-inputs.ts';

const requiredMs = 2000;
const inParallel = 12;
/** How long the measurement goes on while the tenant's namespace is deleted. */
const maxCleanupMs = 6000;

interface Setting {
  cluster: LocalCluster;
  /** The client of the tenant that is measured. */
  neighbour: HttpClient;
  seconds: number;
}

/** Runs the benchmark. Arguments: `[place…] [--seconds N] [--responses]`. */
export async function run(args: string[]): Promise<Table> {
  const options = { seconds: { type: 'string', default: '2' }, responses: { type: 'boolean' } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const unknown = positionals.find((name) => !Object.hasOwn(places, name));
  if (unknown)
    throw new UsageError(`unknown place ${unknown}; the places are ${Object.keys(places).join(', ')}`);
  const names = positionals.length > 0 ? positionals : Object.keys(places);
  const results = await onLocalCluster(
    async (cluster) => {
      const neighbour = connect(await addTenant(cluster, 'neighbour'));
      const setting = { cluster, neighbour, seconds: Number(values.seconds) };
      await timeJob(neighbour);
      const all: Result[] = [];
      for (const name of names) {
        const result = await measure(name, setting);
        console.error(rowOf(result).join('  '));
        if (values.responses) for (const response of result.responses) console.error(`  ${response}`);
        all.push(result);
      }
      neighbour.close();
      return all;
    },
    ['--nodes', '1'],
  );
  const failed = results.filter(({ waits, restarts }) => longest(waits).boundMs > requiredMs || restarts > 0);
  return {
    title: "Time until another tenant's new job has its task on a node",
    columns: [
      'worst input for',
      'jobs',
      'longest ms',
      'of that',
      'stall, CPU ms',
      'in',
      'peak MiB',
      'restarts',
    ],
    rows: results.map(rowOf),
    notes: [
      `required: at most ${requiredMs} ms and no restart; ${failed.length === 0 ? 'met' : `missed by ${failed.map(({ name }) => name).join(', ')}`}`,
      'of that: the API server stores the job + the controller creates its task + the scheduler binds the task',
      'stall: the most CPU time that a component used without reading input; peak: the largest component so far',
    ],
  };
}

/** The milliseconds from the start of a job's request until each step was seen. */
interface Wait {
  storedMs: number;
  taskMs: number;
  boundMs: number;
}

const longest = (waits: readonly Wait[]): Wait => waits.reduce((a, b) => (b.boundMs > a.boundMs ? b : a));

interface Result {
  name: string;
  waits: Wait[];
  stall: Stall;
  peakBytes: number;
  restarts: number;
  /** The different responses to the worst inputs. */
  responses: ReadonlySet<string>;
}

function rowOf({ name, waits, stall, peakBytes, restarts }: Result): (string | number)[] {
  const { storedMs, taskMs, boundMs } = longest(waits);
  return [
    name,
    waits.length,
    Math.round(boundMs),
    [storedMs, taskMs - storedMs, boundMs - taskMs].map(Math.round).join(' + '),
    stall.ms,
    stall.component,
    Math.round(peakBytes / 2 ** 20),
    restarts,
  ];
}

async function measure(name: string, setting: Setting): Promise<Result> {
  const { cluster, neighbour } = setting;
  const place = places[name]!;
  for (const { path, body } of place.installed?.() ?? [])
    await cluster.client.raw(path, { method: 'POST', body });
  const tenant = new Tenant(await addTenant(cluster, name), place);
  const before = partsOf(cluster.home).parts;
  const stopMonitor = monitorStalls(before);
  let isOver = false;
  const submitted = tenant
    .submit(setting.seconds)
    .then(() => removeNamespace(cluster.client, name))
    .finally(() => {
      isOver = true;
    });
  const waits: Wait[] = [];
  while (!isOver) {
    waits.push(await timeJob(neighbour));
    await sleep(systemClock, 200);
  }
  await submitted;
  const parts = Object.entries(partsOf(cluster.home).parts);
  return {
    name,
    waits,
    stall: stopMonitor(),
    peakBytes: Math.max(...parts.map(([, { pid }]) => peakResidentBytes(pid))),
    restarts: parts.filter(([component, { pid }]) => before[component]?.pid !== pid).length,
    responses: tenant.responses,
  };
}

/** Creates a namespace with a service account that has the `edit` role. Returns that account's configuration. */
async function addTenant({ client, kubeconfig }: LocalCluster, namespace: string): Promise<ClusterConfig> {
  const post = (path: string, body: object) => client.raw(path, { method: 'POST', body });
  const metadata = { name: 'editor' };
  await client.create(Namespace, { metadata: { name: namespace } });
  await post(`/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata });
  await post(`/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings`, {
    metadata,
    subjects: [{ kind: 'ServiceAccount', name: 'editor', namespace }],
    roleRef: { kind: 'ClusterRole', name: 'edit' },
  });
  const issued = await post(`/api/v1/namespaces/${namespace}/serviceaccounts/editor/token`, { spec: {} });
  const { server, ca = '' } = await loadClusterConfig([kubeconfig]);
  return { server, ca, namespace, token: (issued as { status: { token: string } }).status.token };
}

async function removeNamespace(client: HttpClient, name: string): Promise<void> {
  await client.delete(Namespace, { name });
  const endMs = systemClock.monotonicMs() + maxCleanupMs;
  while (
    systemClock.monotonicMs() < endMs &&
    (await client.get(Namespace, { name }).catch(undefinedIfNotFound))
  )
    await sleep(systemClock, 200);
}

let jobCount = 0;

/** Creates a job, and waits until its task is bound. Gives up after 30 s. */
async function timeJob(client: HttpClient): Promise<Wait> {
  const key = { namespace: 'neighbour', name: `job-${jobCount++}` };
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  const startMs = systemClock.monotonicMs();
  const spentMs = (): number => systemClock.monotonicMs() - startMs;
  await client.create(Job, { metadata: key, spec: { type: 'Batch', template } });
  const storedMs = spentMs();
  let taskMs: number | undefined;
  while (spentMs() < 30_000) {
    const task = await client.get(Task, { ...key, name: `${key.name}-0-0` }).catch(undefinedIfNotFound);
    if (task) taskMs ??= spentMs();
    if (task?.spec.nodeName) break;
    await sleep(systemClock, 20);
  }
  const boundMs = spentMs();
  return { storedMs, taskMs: taskMs ?? boundMs, boundMs };
}

/** Sends the inputs of one place. They are encoded beforehand, so that the measurement does not wait for that. */
class Tenant {
  readonly responses = new Set<string>();
  readonly #transport: HttpsTransport;
  readonly #once: (() => Promise<void>)[];
  readonly #repeated: (() => Promise<void>)[];

  constructor(config: ClusterConfig, { once, repeated }: Place) {
    this.#transport = new HttpsTransport({ config });
    this.#once = (once?.() ?? []).map((request) => this.#sender(request, config.namespace));
    this.#repeated = (repeated?.() ?? []).map((request) => this.#sender(request, config.namespace));
  }

  async submit(seconds: number): Promise<void> {
    for (const send of this.#once) await send();
    const endMs = systemClock.monotonicMs() + seconds * 1000;
    const repeat = async (send: () => Promise<void>): Promise<void> => {
      while (systemClock.monotonicMs() < endMs) await send();
    };
    const count = this.#repeated.length;
    const senders = Array.from({ length: count && inParallel }, (_, index) => this.#repeated[index % count]!);
    await Promise.all([...senders.map(repeat), sleep(systemClock, seconds * 1000)]);
    this.#transport.close();
  }

  #sender(
    { path, method, body, contentType = 'application/json' }: Request,
    namespace: string,
  ): () => Promise<void> {
    const request = {
      method: method ?? (body === undefined ? 'GET' : 'POST'),
      path: path.replace('~', `namespaces/${namespace}`),
      headers: { 'content-type': contentType },
      ...(body === undefined
        ? {}
        : { body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)) }),
    };
    const answer = async (): Promise<string> => {
      const { status, body: bytes } = await this.#transport.request(request);
      if (status < 400) return String(status);
      return `${status} ${/"message":"(.{0,220})/.exec(bytes.toString('utf8', 0, 1000))?.[1]}`;
    };
    return async () => void this.responses.add(await answer().catch(messageOf));
  }
}
