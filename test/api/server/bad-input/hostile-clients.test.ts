// @module-tag release
/**
 * Sends hostile requests to an API server in its own process. No request may block the event loop, memory
 * must stay bounded, and other clients must still be served. Times are CPU times of that process.
 */
import { once } from 'node:events';
import https from 'node:https';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ApiServerProcess, monitorFlags, type ProcessRequest } from '../../../kit/api-server-process.ts';
import { patience } from '../../../kit/eventually.ts';
import { container, job, jobs, jsonPatchType, mergeType } from './rows/row.ts';

/**
 * The target is 50 ms; the rest is margin for a busy machine. The bugs that this detects take 0.5 to 60
 * seconds.
 */
const longestTurnMs = 400;
const growthBytes = 50 * 1024 * 1024;
const configMaps = '/api/v1/namespaces/default/configmaps';

let server: ApiServerProcess;

const times = (count: number, text: string): string => Array(count).fill(text).join();
const numbered = (count: number, text: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => text(index)).join();
const post = (body: string | Buffer, path = jobs, headers = {}): ProcessRequest => ({
  method: 'POST',
  path,
  body,
  headers,
});
const patch = (body: string): ProcessRequest => ({
  method: 'PATCH',
  path: `${jobs}/kept`,
  body,
  headers: jsonPatchType,
});
const longList = `{"op":"add","path":"/spec/x","value":[${times(100_000, '0')}]}`;

const hostile: [name: string, request: ProcessRequest][] = [
  ['1.5 million brackets', post('['.repeat(1_500_000))],
  ['an annotation of 3 MB', post(job({}, { annotations: { a: '['.repeat(3_000_000) } }))],
  ['100,000 empty objects', post(`{"metadata":{"name":"y"},"spec":{"a":[${times(99_000, '{}')}]}}`)],
  ['190,000 fields', post(`{${numbered(190_000, (index) => `"a${index}":1`)}}`)],
  [
    '49,000 labels',
    post(
      job({}, { labels: {} }).replace(
        '"labels":{',
        `"labels":{${numbered(49_000, (index) => `"a${index}":""`)}`,
      ),
    ),
  ],
  [
    '49,000 unknown fields',
    post(`{"metadata":{"name":"y"},"spec":{${numbered(49_000, (index) => `"a${index}":1`)}}}`),
  ],
  ['10,000 containers', post(job({ template: { spec: { containers: Array(10_000).fill(container()) } } }))],
  [
    '400,000 halves of surrogate pairs',
    post(job({}, { annotations: { a: 'X' } }).replace('X', '\\ud800'.repeat(400_000))),
  ],
  ['a duplicate key before 3 MB', post(`{"a":1,"a":"${'x'.repeat(3_000_000)}"}`)],
  ['49,000 keys and one of them twice', post(`{${numbered(49_000, (index) => `"a${index}":1`)},"a0":1}`)],
  ['500,000 escapes', post(`{"a":"${'\\u0041'.repeat(500_000)}"}`)],
  [
    '3 MB of one varint',
    post(Buffer.concat([Buffer.from('k8s\0'), Buffer.alloc(3_000_000, 0x88)]), configMaps, {
      'content-type': 'application/vnd.kubernetes.protobuf',
    }),
  ],
  [
    '3 MB of tags',
    post(Buffer.concat([Buffer.from('k8s\0'), Buffer.alloc(3_000_000, 0x08)]), configMaps, {
      'content-type': 'application/vnd.kubernetes.protobuf',
    }),
  ],
  ['10,000 tests', patch(`[${times(10_000, '{"op":"test","path":"/kind","value":"Job"}')}]`)],
  [
    '10,000 moves in a long list',
    patch(`[${longList},${times(9_999, '{"op":"move","from":"/spec/x/0","path":"/spec/x/99999"}')}]`),
  ],
  [
    '10,000 copies in a long list',
    patch(`[${longList},${times(9_999, '{"op":"copy","from":"/spec/x/0","path":"/spec/x/0"}')}]`),
  ],
  [
    '9,999 copies of all there is',
    patch(
      `[{"op":"add","path":"/metadata/x","value":{}},${numbered(9_999, (index) => `{"op":"copy","from":"/spec","path":"/metadata/x/${index}"}`)}]`,
    ),
  ],
  [
    '60 tests of long lists',
    patch(`[${longList},${times(60, `{"op":"test","path":"/spec/x","value":[${times(3000, '0')},1]}`)}]`),
  ],
  [
    'a merge patch of 49,000 fields',
    {
      method: 'PATCH',
      path: `${jobs}/kept`,
      headers: mergeType,
      body: `{"spec":{${numbered(49_000, (index) => `"a${index}":null`)}}}`,
    },
  ],
  ['a selector of 7,000 terms', { path: `${jobs}?labelSelector=${'a,'.repeat(7000)}a` }],
  [
    'an object too large to store',
    post(JSON.stringify({ metadata: { name: 'big' }, data: { a: 'x'.repeat(2_900_000) } }), configMaps),
  ],
];

beforeAll(async () => {
  server = await ApiServerProcess.start([], ['--max-semi-space-size=8', '--expose-gc', ...monitorFlags]);
  expect((await server.request(post(job({}, { name: 'kept' })))).status).toBe(201);
  // Warm up, so that schema compilation and JIT compilation are not measured.
  for (const [, request] of hostile) await server.request(request);
});
afterAll(() => server.stop());

describe('the event loop is not blocked by', () => {
  test.each(hostile)('%s', async (_name, request) => {
    // A garbage collection or a slow core only ever adds time, so the shortest of a few samples is the cost.
    let turnMs = Number.POSITIVE_INFINITY;
    for (let sample = 0; sample < 5 && turnMs >= longestTurnMs; sample++) {
      await server.report();
      expect((await server.request(request)).status).toBeLessThan(500);
      turnMs = (await server.report()).longestTurnMs;
    }
    expect(turnMs).toBeLessThan(longestTurnMs);
  });
});

test('memory does not grow with hostile bodies', async () => {
  const round = async (): Promise<number> => {
    for (const [, request] of hostile) await server.request(request);
    return (await server.report()).residentBytes;
  };
  const before = await round();
  await round();
  expect((await round()) - before).toBeLessThan(growthBytes);
});

test('the server does not buffer the bodies of unauthenticated clients', async () => {
  const { residentBytes: before } = await server.report();
  const slow = Array.from({ length: 50 }, () => startBody({ anonymous: true }));
  const body = Buffer.alloc(2_900_000, ' ');
  await Promise.all(slow.map(({ request }) => new Promise((resolve) => request.write(body, resolve))));
  const { residentBytes: during } = await server.report();
  for (const { request } of slow) request.end();
  const answers = await Promise.all(slow.map(({ response }) => response));
  for (const answer of answers) answer.resume();
  expect(answers.map(({ statusCode }) => statusCode)).toEqual(answers.map(() => 401));
  expect(during - before).toBeLessThan(growthBytes);
});

test('the server serves health checks during slow uploads, and then responds to the uploads', async () => {
  const slow = Array.from({ length: 50 }, () => startBody());
  for (const { request } of slow) request.write('{"metadata":');
  expect((await server.request({ path: '/readyz' })).status).toBe(200);
  for (const { request } of slow) request.end('{}}');
  const answers = await Promise.all(slow.map(({ response }) => response));
  expect(answers.map(({ statusCode }) => statusCode)).toEqual(answers.map(() => 422));
  for (const answer of answers) answer.resume();
});

function startBody({ anonymous = false } = {}): {
  request: import('node:http').ClientRequest;
  response: Promise<import('node:http').IncomingMessage>;
} {
  const { admin, authority, port } = server;
  const request = https.request({
    host: '127.0.0.1',
    port,
    method: 'POST',
    path: jobs,
    agent: false,
    ca: authority.certPem,
    ...(anonymous ? {} : { cert: admin.certPem, key: admin.keyPem }),
    headers: { 'content-type': 'application/json' },
  });
  return { request, response: once(request, 'response').then(([response]) => response) };
}

test('opening and dropping hundreds of watches leaks neither watches nor memory', async () => {
  const { residentBytes: before } = await server.report();
  for (let round = 0; round < 15; round++) await Promise.all(Array.from({ length: 20 }, openAndClose));
  await expect.poll(openWatches, patience).toBe(0);
  const { residentBytes: after } = await server.report();
  expect(after - before).toBeLessThan(growthBytes);
  expect(server.alive).toBe(true);
});

async function openWatches(): Promise<number> {
  const { body } = await server.request({ path: '/metrics' });
  const counts = body.matchAll(/^apiserver_longrunning_requests\{[^}]*resource="jobs"[^}]*\} (\d+)$/gm);
  return [...counts].reduce((sum, [, open]) => sum + Number(open), 0);
}

async function openAndClose(): Promise<void> {
  const { admin, authority, port } = server;
  const path = `${jobs}?watch=true`;
  const request = https.get({
    host: '127.0.0.1',
    port,
    path,
    agent: false,
    ca: authority.certPem,
    cert: admin.certPem,
    key: admin.keyPem,
  });
  const [response] = (await once(request, 'response')) as [import('node:http').IncomingMessage];
  response.on('error', () => {});
  response.destroy();
}
