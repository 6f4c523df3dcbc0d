import { EventEmitter } from 'node:events';
import { expect, it } from 'vitest';
import type { WebSocket } from 'ws';
import { VirtualClock } from '../../lib/clock.ts';
import { keepAlive } from '../../lib/keep-alive.ts';

it('keepAlive pings an unresponsive peer less often, but stops only when the socket closes', async () => {
  const clock = new VirtualClock();
  let pings = 0;
  const socket = Object.assign(new EventEmitter(), { OPEN: 1, readyState: 1, ping: () => void pings++ });
  keepAlive(socket as unknown as WebSocket, clock);
  const after = async (seconds: number): Promise<number> => {
    for (let second = 0; second < seconds; second++) await clock.advance(1000);
    return pings;
  };
  // If the peer is gone, the first ping causes a connection error, which the second ping detects.
  expect(await after(16)).toBe(2);
  expect(await after(300)).toBeLessThan(10);
  const before = pings;
  expect(await after(3600)).toBeGreaterThan(before);
  socket.emit('close');
  const closed = pings;
  expect(await after(3600)).toBe(closed);
});
