/** Counts an API server's requests from its metrics. Gantry and Kubernetes use the same metric. */
import type { Client } from '../../client/client.ts';
import { readAll } from '../../lib/read-all.ts';

/** Returns the number of requests so far, without watches, by keys such as `PUT apps/deployments/status 200`. */
export async function requestCounts(client: Client): Promise<Map<string, number>> {
  const text = (await readAll(client.stream('/metrics'))).toString();
  const counts = new Map<string, number>();
  for (const [, labels = '', count] of text.matchAll(/^apiserver_request_total\{(.*)\} (\S+)$/gm)) {
    const { verb, group, resource, subresource, code } = Object.fromEntries(
      [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]),
    );
    if (verb === 'WATCH') continue;
    const key = `${verb} ${[group, resource, subresource].filter(Boolean).join('/')} ${code}`;
    counts.set(key, (counts.get(key) ?? 0) + Number(count));
  }
  return counts;
}

export function isWrite(key: string): boolean {
  return !/^(GET|LIST) /.test(key);
}
