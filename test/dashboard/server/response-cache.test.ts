/** Tests the response cache that viewers of the dashboard share. */
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type HttpServer, httpServer } from '../../../client/transport/http-server.ts';
import { ResponseCache } from '../../../dashboard/server/response-cache.ts';
import { VirtualClock } from '../../../lib/clock.ts';

let clock: VirtualClock;
let server: HttpServer;
let made = 0;
let problem: Error | undefined;
let refused = '';
beforeEach(() => {
  clock = new VirtualClock();
  [made, problem, refused] = [0, undefined, ''];
  const answers = new ResponseCache(clock);
  server = httpServer();
  server.get('/jobs', (_request, reply) =>
    answers.send(reply, async () => {
      made++;
      if (problem) throw problem;
      return `{"jobs":${Math.min(made, 2)}}`;
    }),
  );
  server.get('/nodes', ({ headers: { reader } }, reply) => {
    const make = async (): Promise<string> => {
      made++;
      if (reader === refused) throw new ApiError('Unauthorized', 'Unauthorized');
      return '{}';
    };
    return answers.sendToReader(reply, make, String(reader));
  });
});
afterEach(() => server.close());

const ask = (headers: Record<string, string> = {}) => server.inject({ url: '/jobs', headers });
const again = { 'cache-control': 'max-age=1' };

test('requests share one response for as long as their max-age allows', async () => {
  await ask();
  await clock.advance(999);
  const answers = await Promise.all([ask(again), ask(again), ask(again)]);
  expect(answers.map(({ body }) => body)).toEqual(Array(3).fill('{"jobs":1}'));
  expect(made).toBe(1);
  await clock.advance(1);
  await Promise.all([ask(again), ask(again)]);
  expect(made).toBe(2);
  await ask();
  expect(made).toBe(3);
});

test('an unchanged response is answered with 304', async () => {
  await ask();
  const { headers } = await ask();
  const known = { 'if-none-match': String(headers['etag']) };
  expect((await ask(known)).statusCode).toBe(304);
  expect((await ask({ 'if-none-match': '"other"' })).body).toBe('{"jobs":2}');
});

test('a client that accepts gzip gets a compressed response', async () => {
  const { headers, rawPayload } = await ask({ 'accept-encoding': 'gzip, br' });
  expect(headers['content-encoding']).toBe('gzip');
  expect(gunzipSync(rawPayload).toString()).toBe('{"jobs":1}');
});

test('a failure is not cached', async () => {
  problem = new Error('no API server');
  expect((await ask()).statusCode).toBe(500);
  problem = undefined;
  expect((await ask(again)).statusCode).toBe(200);
});

const askAs = (reader: string) => server.inject({ url: '/nodes', headers: { ...again, reader } });

test('readers share responses once each has been authorized', async () => {
  await askAs('anna');
  await askAs('ben');
  expect(made).toBe(2);
  await clock.advance(1000);
  await Promise.all([askAs('anna'), askAs('ben')]);
  expect(made).toBe(3);
});

test("one reader's authentication failure is not returned to another reader", async () => {
  await askAs('anna');
  await askAs('ben');
  await clock.advance(1000);
  refused = 'anna';
  const answers = await Promise.all([askAs('anna'), askAs('ben')]);
  expect(answers.map(({ statusCode }) => statusCode)).toEqual([401, 200]);
  expect((await askAs('anna')).statusCode).toBe(401);
});
