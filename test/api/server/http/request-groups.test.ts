/** The listener serves requests in groups, and accepts connections in between. */
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { inGroups } from '../../../../api/server/http/request-groups.ts';
import { systemClock } from '../../../../lib/clock.ts';

function listener(monotonicMs = () => 0) {
  const server = new EventEmitter();
  const served: unknown[] = [];
  const onRequest = inGroups(server, { ...systemClock, monotonicMs }, ({ url }) => served.push(url));
  server.on('request', onRequest);
  return { server, served };
}

it('serves the requests of one turn at its end, in order and once', async () => {
  const { server, served } = listener();
  for (const url of ['/a', '/b']) server.emit('request', { url });
  expect(served).toEqual([]);
  await nextTurn();
  expect(served).toEqual(['/a', '/b']);
  server.emit('request', { url: '/c' });
  await nextTurn();
  expect(served).toEqual(['/a', '/b', '/c']);
});

it('delays a request by eight turns if connections keep arriving', async () => {
  const { server, served } = listener();
  server.emit('request', { url: '/a' });
  let turns = 0;
  for (; served.length === 0 && turns < 100; turns++) {
    server.emit('connection');
    await nextTurn();
  }
  expect(turns).toBe(9);
});

it.each([
  [40, 41],
  [5000, 251],
])('after a group that took %i ms, accepts connections for %i turns of 1 ms', async (groupMs, expected) => {
  let nowMs = 0;
  const { server, served } = listener(() => nowMs);
  server.emit('request', { url: '/a' });
  await nextTurn();
  nowMs = groupMs;
  await nextTurn();
  server.emit('request', { url: '/b' });
  for (; served.length === 1; nowMs++) {
    server.emit('connection');
    await nextTurn();
  }
  expect(nowMs - groupMs).toBe(expected);
});

it('a lease renewal overtakes a backlog of watches, which start 200 at a time', async () => {
  const { server, served } = listener();
  for (let at = 0; at < 500; at++) server.emit('request', { url: '/pods?watch=true' });
  await nextTurn();
  server.emit('request', { url: '/lease' });
  await nextTurn();
  expect([served.indexOf('/lease'), served.length]).toEqual([200, 401]);
  await nextTurn();
  expect(served).toHaveLength(501);
});
