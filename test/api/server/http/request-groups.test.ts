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

it.each([
  ['eight long turns', 10, 9],
  ['25 ms of short turns', 1, 26],
])('delays a request by %s if connections keep arriving', async (_by, turnMs, expected) => {
  let turns = 0;
  const { server, served } = listener(() => turns * turnMs);
  server.emit('request', { url: '/a' });
  for (; served.length === 0 && turns < 100; turns++) {
    server.emit('connection');
    await nextTurn();
  }
  expect(turns).toBe(expected);
});
