/** Tests holding connections while a service scales up from zero, over real loopback sockets. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { ServicePortRule } from '../../../nodeagent/network/virtual-ips.ts';
import { Waker, type WakerOptions } from '../../../nodeagent/network/waker.ts';
import { patience } from '../../kit/eventually.ts';

const host = '127.0.0.1';
const asked: string[] = [];
let waker: Waker;
const ends: (() => void)[] = [];
afterEach(() => {
  waker.stop();
  for (const end of ends.splice(0)) end();
  asked.length = 0;
});

function start(options: Partial<WakerOptions> = {}): void {
  const demand = async (jobs: readonly string[]): Promise<void> => void asked.push(...jobs);
  waker = new Waker({ nodeAddresses: [host], demand, clock: systemClock, logger: silentLogger, ...options });
}

const rule = (targets: string[] = []): ServicePortRule => ({
  address: '10.96.0.7',
  protocol: 'TCP',
  port: 80,
  targets,
  wakes: ['default/web'],
});

/** Returns the waker port to which the service's rules currently send clients. */
async function wakerPort(): Promise<number> {
  const [led] = await waker.lead([rule()]);
  return Number(led?.targets[0]?.split(' . ')[1]);
}

/** Starts a fake task that reads its whole input and then responds with the byte count. */
async function startTask(): Promise<string> {
  const server: Server = createServer({ allowHalfOpen: true }, (socket) => {
    let bytes = 0;
    socket.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
    });
    socket.on('end', () => socket.end(`heard ${bytes}`));
  });
  await new Promise<void>((resolve) => server.listen(0, host, resolve));
  ends.push(() => server.close());
  return `${host} . ${(server.address() as { port: number }).port}`;
}

function client(port: number): { socket: Socket; answer: Promise<string> } {
  const socket = connect({ host, port, allowHalfOpen: true });
  ends.push(() => socket.destroy());
  const answer = (async () => {
    let text = '';
    for await (const chunk of socket) text += chunk;
    return text;
  })();
  answer.catch(() => undefined);
  return { socket, answer };
}

test('a connection is held until a task is ready, and no data is lost', async () => {
  start();
  const { socket, answer } = client(await wakerPort());
  const said = Buffer.alloc(3 << 20, 'x');
  socket.end(said);
  await vi.waitFor(() => expect(asked).toEqual(['default/web']), patience);
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe(`heard ${said.length}`);
});

test('the waker retries when a ready task is not listening yet', async () => {
  start();
  const { socket, answer } = client(await wakerPort());
  socket.end('hello');
  await waker.lead([rule([`${host} . 1`])]);
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe('heard 5');
});

test('a connection is reset if it waits too long or exceeds the connection limit', async () => {
  start({ holdMs: 300, maxHeld: 1 });
  const port = await wakerPort();
  const first = client(port);
  await vi.waitFor(() => expect(asked).not.toEqual([]), patience);
  const second = client(port);
  await expect(second.answer).rejects.toMatchObject({ code: 'ECONNRESET' });
  await expect(first.answer).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('rules stay unchanged for UDP, for services with endpoints and for those that cannot scale to zero', async () => {
  start();
  const { wakes: _wakes, ...plain } = rule();
  const ready = rule(['10.0.0.1 . 80']);
  const datagrams = { ...rule(), protocol: 'UDP' };
  expect(await waker.lead([plain])).toEqual([plain]);
  expect(waker.portsOf(4)).toEqual([]);
  expect(await waker.lead([ready, datagrams])).toEqual([ready, datagrams]);
  expect(waker.portsOf(4)).toHaveLength(1);
});

test('a held connection is reset if network policies deny it access to the new task', async () => {
  const asked = vi.fn(() => false);
  start({ isAllowed: asked, deniedRetryMs: 1 });
  const { answer } = client(await wakerPort());
  const target = await startTask();
  await waker.lead([rule([target])]);
  await expect(answer).rejects.toMatchObject({ code: 'ECONNRESET' });
  expect(asked).toHaveBeenCalledWith(host, target);
});

test('a held connection succeeds if the policy rules learn of the new task shortly afterwards', async () => {
  const isAllowed = vi.fn(() => true).mockReturnValueOnce(false);
  start({ isAllowed });
  const { socket, answer } = client(await wakerPort());
  socket.end('hello');
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe('heard 5');
  expect(isAllowed).toHaveBeenCalledTimes(2);
});
