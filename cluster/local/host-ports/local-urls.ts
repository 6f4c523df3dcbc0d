/** The file in which the process that forwards host ports tells the commands which URLs work on the machine. */
import { join } from 'node:path';
import { traitsOf } from '../../../api/kinds/names.ts';
import type { Service } from '../../../api/kinds/resources.ts';
import { isPublished } from '../../../api/kinds/services/host-ports.ts';
import { mayHaveUrls } from '../../../api/kinds/traits.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Clock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import { formatTable } from '../../../lib/terminal/table.ts';
import { readJson } from '../../host/json-file.ts';
import { readComponents } from '../../supervisor.ts';
import type { ClusterHome } from '../cluster-home.ts';
import { hostPortsComponent } from './port-states.ts';

export interface LocalUrls {
  kind: string;
  namespace: string;
  name: string;
  /** The version of the object that the URLs were derived from. */
  resourceVersion: string;
  /** Without paths. */
  urls: string[];
  /** Whether the gateway controller has yet to act on the object. It never does if the Gateway is of another class. */
  isPending?: boolean;
}

/** Long enough for the forwarding process to start on a busy machine. */
const catchUpMs = 15_000;
const pendingMs = 5000;

export const localUrlsFile = ({ runDirectory }: Pick<ClusterHome, 'runDirectory'>): string =>
  join(runDirectory, 'local-urls.json');

export async function readLocalUrls(home: ClusterHome): Promise<LocalUrls[]> {
  return (await readJson<LocalUrls[]>(localUrlsFile(home))) ?? [];
}

/** Returns whether the file gets an entry for the object. */
export function mayHaveLocalUrls(object: KubeObject): boolean {
  const traits = traitsOf(object);
  if (traits.network?.type === 'Service') return 'spec' in object && isPublished(object as Service);
  return mayHaveUrls(traits);
}

/** Returns the entries of the objects, once the forwarding process has seen these versions of them. */
export async function awaitLocalUrls(
  home: ClusterHome,
  objects: readonly KubeObject[],
  { clock, signal }: { clock: Clock; signal?: AbortSignal },
): Promise<LocalUrls[]> {
  if (!(await readComponents(home)).parts[hostPortsComponent]) return [];
  const awaited = objects.filter(mayHaveLocalUrls);
  const startMs = clock.monotonicMs();
  const check = async (isLast: boolean): Promise<LocalUrls[] | false> => {
    const entries = await readLocalUrls(home);
    const found = awaited.flatMap(({ kind, metadata: { namespace, name, resourceVersion = 0 } }) =>
      entries.filter(
        (entry) =>
          entry.kind === kind &&
          entry.namespace === namespace &&
          entry.name === name &&
          Number(entry.resourceVersion) >= Number(resourceVersion),
      ),
    );
    const isSettled = !found.some(({ isPending }) => isPending) || clock.monotonicMs() - startMs >= pendingMs;
    return (isLast || (found.length === awaited.length && isSettled)) && found;
  };
  return (await poll(check, { clock, intervalMs: 50, timeoutMs: catchUpMs, signal }))!;
}

/** Returns a row with the namespace, the object and the URL for each URL. */
export function urlRows(entries: readonly LocalUrls[]): string[][] {
  return entries.flatMap(({ kind, namespace, name, urls }) =>
    urls.map((url) => [namespace, `${kind.toLowerCase()}/${name}`, url]),
  );
}

/** Returns the paragraph that follows the output of a deployment, or nothing if there is no URL. */
export function urlParagraph(entries: readonly LocalUrls[]): string {
  const rows = urlRows(entries).map((row) => row.slice(1));
  return rows.length > 0 ? `\n${formatTable(rows)}` : '';
}
