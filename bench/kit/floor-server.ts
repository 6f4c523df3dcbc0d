/**
 * The least that a Node.js server must do for the load of `pod-rounds.ts`: accept a Pod over TLS, store it in etcd,
 * read it from etcd's watch, store it again with a node name, and send that version to the watchers. It has no
 * authorization, defaults, validation, audit, Events or scheduler, so its cost is a lower bound for Gantry's.
 *
 * Arguments: the port, the store's URL and the directory of the certificates.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { openStore } from '../../api/store/open-store.ts';
import type { KeyValue } from '../../api/store/store.ts';
import { systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';

interface Write extends Pick<KeyValue, 'key' | 'value' | 'modRevision'> {
  response?: ServerResponse;
}

const [port = '', storeUrl = '', pki = ''] = process.argv.slice(2);
const store = await openStore(storeUrl, { clock: systemClock, logger: silentLogger });
/** An object's key is its path in the API. */
const objects = new Map<string, Buffer>();
const watchers = new Set<ServerResponse>();
const pending: Write[] = [];
let isWriting = false;
let { revision } = await store.status();

function write(change: Write): void {
  pending.push(change);
  if (!isWriting) setImmediate(writeBatches);
  isWriting = true;
}

async function writeBatches(): Promise<void> {
  while (pending.length > 0) {
    const batch = pending.splice(0, 1000);
    const operations = batch.map(({ key, value }) => ({ type: 'put', key, value }) as const);
    const { succeeded } = await store.transact({ compares: batch, operations });
    if (!succeeded) throw new Error('another writer changed an object');
    for (const { response, value } of batch) response?.end(value);
  }
  isWriting = false;
}

store.watch('/api/', revision, {
  onEvents(events, at) {
    revision = at;
    let bound = '';
    for (const event of events) {
      if (event.type !== 'put') continue;
      const { key, value, modRevision, version } = event.kv;
      objects.set(key, value);
      if (version > 1) bound += eventOf(value);
      else if (key.includes('/pods/')) write({ key, modRevision, value: withNodeName(value) });
    }
    if (bound !== '') for (const watcher of watchers) watcher.write(bound);
  },
  onError(error) {
    throw error;
  },
});

function withNodeName(value: Buffer): Buffer {
  const pod = JSON.parse(String(value));
  pod.spec.nodeName = 'sim-0';
  return Buffer.from(JSON.stringify(pod));
}

function create(collection: string, body: Buffer, response: ServerResponse): void {
  const object = JSON.parse(String(body));
  object.metadata.uid = randomUUID();
  const value = Buffer.from(JSON.stringify(object));
  write({ key: `${collection}/${object.metadata.name}`, modRevision: 0, value, response });
}

function watch(url: string, response: ServerResponse): void {
  const app = /labelSelector=app%3D([\w-]+)/.exec(url)?.[1];
  // The watch races with the round's first Pods.
  for (const [key, value] of objects)
    if (key.includes(`/${app}-`) && value.includes('nodeName')) response.write(eventOf(value));
  watchers.add(response.once('close', () => watchers.delete(response)));
}

function eventOf(pod: Buffer): string {
  return `{"type":"ADDED","object":${pod}}\n`;
}

const [cert, key] = ['crt', 'key'].map((ending) => readFileSync(join(pki, `apiserver.${ending}`)));
createServer({ cert, key, keepAliveTimeout: 0 }, (request, response) => {
  const { method, url = '' } = request;
  if (method === 'POST') {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.once('end', () => create(url, Buffer.concat(chunks), response));
  } else if (url.includes('watch=true')) watch(url, response);
  else response.end(objects.get(url) ?? JSON.stringify({ metadata: { resourceVersion: String(revision) } }));
}).listen(Number(port), '127.0.0.1');
