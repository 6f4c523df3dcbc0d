/** Observes whether the data servers accept uploads, and whether each of SeaweedFS's volumes has all its copies. */
import { readLayout } from './layout.ts';
import { degraded } from './status-server.ts';
import { fetchJson, type Store } from './store.ts';

const timeoutMs = 15_000;

/** Writes a few bytes to all copies of a volume that belongs to no bucket, and deletes them again. */
async function tryUpload(master: string): Promise<void> {
  const { url, fid } = await fetchJson<{ url: string; fid: string }>(`${master}/dir/assign`, timeoutMs);
  await fetchJson(`http://${url}/${fid}`, timeoutMs, { method: 'PUT', body: 'probe' });
  await fetchJson(`http://${url}/${fid}`, timeoutMs, { method: 'DELETE' });
}

/** Returns the report of the worst problem, if there is one. */
export async function dataProblem(store: Store, copies: number): Promise<string | undefined> {
  const layout = await readLayout(store);
  if (!layout) return degraded('UploadsFail', `the masters of job ${store.name}-index have no leader`);
  const { master, servers, fullServers, volumes } = layout;
  if (fullServers.length > 0 && servers.length - fullServers.length < copies)
    return degraded(
      'NoWritableVolume',
      `the store refuses uploads, because claim objects-${fullServers[0]!.split('.')[0]} is full, and fewer than ${copies} servers have space; ${store.raise('size')}`,
    );

  try {
    await tryUpload(master);
  } catch (error) {
    console.error(`a test upload failed: ${(error as Error).message}`);
    return degraded(
      'UploadsFail',
      `a test upload failed; see the logs of job ${store.name}, container volume`,
    );
  }

  if ([...volumes.values()].some(({ length }) => length < copies))
    return degraded(
      'MissingCopies',
      `some data has fewer than ${copies} copies; the store makes new ones on servers that have space, once all run or one has been down for 10 minutes`,
    );
  return undefined;
}
