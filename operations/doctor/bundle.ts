/**
 * `gantry doctor --bundle`: reads what a bug report needs from the cluster, and packs it with the caller's files.
 *
 * Invariants: every file passes through the `Redactor`. A source that cannot be read is listed as missing, and
 * never stops the bundle.
 */
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { controlPlanePath } from '../../api/kinds/control-plane/control-plane.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { Event, Lease, Node, type Resource, Secret, Task } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import type { Client } from '../../client/client.ts';
import { listAllPages, listPages } from '../../client/list-pages.ts';
import { tarOf } from '../../lib/archive/pack.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { readAll } from '../../lib/read-all.ts';
import { sensitiveValuesOf } from '../why/redaction.ts';
import { environmentValues, Redactor, taskSummary } from './bundle-redaction.ts';
import { withTimeout } from './test-context.ts';

/** The sources of a bundle by their paths in it. A source returns text, or a value that is written as JSON. */
export type BundleSources = Record<string, (signal: AbortSignal) => Promise<unknown>>;

export interface BundleRequest {
  /** The name of the archive's top directory. */
  name: string;
  /** The sources other than the cluster's API. */
  sources: BundleSources;
  /** Undefined if the cluster is not to be read. */
  connect: (() => Promise<{ client: Client; config: ClusterConfig }>) | undefined;
  clock: Clock;
  signal: AbortSignal;
}

export interface MissingItem {
  item: string;
  reason: string;
}

export interface Bundle {
  /** A tar archive, compressed with gzip. */
  archive: Buffer;
  files: string[];
  missing: MissingItem[];
}

const timeoutMs = 60_000;
const maxEvents = 5000;

export async function createBundle(request: BundleRequest): Promise<Bundle> {
  const problems: MissingItem[] = [];
  const attempt = <T>(item: string, read: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> =>
    withTimeout(request, timeoutMs, read).catch((error: unknown) => {
      problems.push({ item, reason: messageOf(error) });
      return undefined;
    });
  const session = request.connect && (await attempt('cluster/', request.connect));
  const sources = { ...request.sources, ...(session && clusterSources(session.client)) };
  const values = new Set([session?.config.token ?? '']);
  const [contents] = await Promise.all([
    Promise.all(
      Object.entries(sources).map(async ([path, read]) => ({ path, content: await attempt(path, read) })),
    ),
    ...Object.entries(session ? valueSources(session.client, values) : {}).map(([item, read]) =>
      attempt(item, read),
    ),
  ]);
  request.signal.throwIfAborted();
  const redactor = new Redactor(values);
  const missing = problems
    .map(({ item, reason }) => ({ item, reason: redactor.text(reason) }))
    .sort((left, right) => left.item.localeCompare(right.item));
  const found = [{ path: 'missing.json', content: missing }, ...contents].filter(
    ({ content }) => content !== undefined,
  );
  const entries = found.map(({ path, content }) => ({
    name: `${request.name}/${path}`,
    mode: 0o600,
    content:
      typeof content === 'string'
        ? redactor.text(content)
        : `${JSON.stringify(redactor.json(content), null, 2)}\n`,
  }));
  return {
    archive: await promisify(gzip)(await tarOf(entries)),
    files: found.map(({ path }) => path),
    missing,
  };
}

function clusterSources(client: Client): BundleSources {
  const list = async <T extends KubeObject>(resource: Resource<T>, signal: AbortSignal, namespace?: string) =>
    (await listAllPages(client, resource, { namespace, signal })).items;
  const timeOf = ({ lastTimestamp, metadata }: Event): string =>
    lastTimestamp ?? metadata.creationTimestamp ?? '';
  return {
    'cluster/version.json': (signal) => client.raw('/version', { signal }),
    'cluster/readyz.txt': async (signal) =>
      (await readAll(client.stream('/readyz?verbose', signal))).toString(),
    'cluster/control-plane.json': (signal) => client.raw(controlPlanePath, { signal }),
    'cluster/leases.json': (signal) => list(Lease, signal, systemNamespace),
    'cluster/nodes.json': (signal) => list(Node, signal),
    'cluster/system-tasks.json': async (signal) =>
      (await list(Task, signal, systemNamespace)).map(taskSummary),
    'cluster/events.json': async (signal) =>
      (await list(Event, signal))
        .sort((left, right) => timeOf(left).localeCompare(timeOf(right)))
        .slice(-maxEvents),
  };
}

/** Returns the readers of the values to redact, which add them to `values`. A program may have printed any of them. */
function valueSources(client: Client, values: Set<string>): BundleSources {
  const collect =
    <T extends KubeObject>(resource: Resource<T>, valuesOf: (object: T) => string[]) =>
    async (signal: AbortSignal): Promise<void> => {
      for await (const { items } of listPages(client, resource, { signal }))
        for (const value of items.flatMap(valuesOf)) values.add(value);
    };
  return {
    'the search for values of Secrets': collect(Secret, (secret) =>
      // A service account's token Secret also holds the name of its namespace.
      sensitiveValuesOf(secret, (value) => value !== secret.metadata.namespace),
    ),
    'the search for values of environment variables': collect(Task, environmentValues),
  };
}
