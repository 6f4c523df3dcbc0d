/** Tests the wait for an API server's port, with a real listener and a virtual clock. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, vi } from 'vitest';
import { waitForServerStart } from '../../../client/access/server-start.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { eventually } from '../../kit/eventually.ts';

/** Other tests take their ports on 127.0.0.1, so this one stays free while it is closed. */
const host = '127.0.87.1';

it.each([
  ['when the port opens', true, 40],
  ['after four seconds if the port stays closed', false, 4000],
])('the wait ends %s', async (_case, opens, passedMs) => {
  const listener = createServer((socket) => socket.destroy());
  await once(listener.listen(0, host), 'listening');
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), 'close');
  const clock = new VirtualClock();
  const pauses = vi.spyOn(clock, 'after');
  const waiting = waitForServerStart({ server: `https://${host}:${port}` }, clock);
  await eventually('the first attempt is refused', async () => pauses.mock.calls.length > 0);
  if (opens) await once(listener.listen(port, host), 'listening');
  await clock.advance(passedMs);
  await expect(waiting).resolves.toBeUndefined();
  listener.close();
});
