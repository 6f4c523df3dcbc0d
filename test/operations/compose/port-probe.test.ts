import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { accepts } from '../../../operations/compose/port-probe.ts';

test.each([[[]], [['env']]])(
  'a probe behind the words %j tells an open port from a closed one',
  async (enter) => {
    const server = createServer((socket) => socket.destroy());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const probe = { host: '127.0.0.1', port: (server.address() as AddressInfo).port, timeoutMs: 30_000 };
    expect(await accepts(probe, enter).finally(() => server.close())).toBe(true);
    expect(await accepts(probe, enter)).toBe(false);
  },
);
