/** Connections that wait for a task, over real sockets on the loopback address. */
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

/** Where the kernel would lead a client now. */
async function door(): Promise<number> {
  const [led] = await waker.lead([rule()]);
  return Number(led?.targets[0]?.split(' . ')[1]);
}

/** A task that answers, once it has heard all, with how much that was. */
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

test('a connection is held until there is a task, and goes through whole', async () => {
  start();
  const { socket, answer } = client(await door());
  const said = Buffer.alloc(3 << 20, 'x');
  socket.end(said);
  await vi.waitFor(() => expect(asked).toEqual(['default/web']), patience);
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe(`heard ${said.length}`);
});

test('a task that is said to be ready and does not listen yet is tried again', async () => {
  start();
  const { socket, answer } = client(await door());
  socket.end('hello');
  await waker.lead([rule([`${host} . 1`])]);
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe('heard 5');
});

test('who waits too long is refused, and so is one too many', async () => {
  start({ holdMs: 300, maxHeld: 1 });
  const port = await door();
  const first = client(port);
  await vi.waitFor(() => expect(asked).not.toEqual([]), patience);
  const second = client(port);
  await expect(second.answer).rejects.toMatchObject({ code: 'ECONNRESET' });
  await expect(first.answer).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('services that wake nobody, and those with tasks, are led where they were', async () => {
  start();
  const { wakes: _wakes, ...plain } = rule();
  const ready = rule(['10.0.0.1 . 80']);
  const datagrams = { ...rule(), protocol: 'UDP' };
  expect(await waker.lead([plain])).toEqual([plain]);
  expect(waker.portsOf(4)).toEqual([]);
  expect(await waker.lead([ready, datagrams])).toEqual([ready, datagrams]);
  expect(waker.portsOf(4)).toHaveLength(1);
});

test('a client that network policies keep from the task is refused when there is one', async () => {
  const asked = vi.fn(() => false);
  start({ isAllowed: asked, unheardMs: 1 });
  const { answer } = client(await door());
  const target = await startTask();
  await waker.lead([rule([target])]);
  await expect(answer).rejects.toMatchObject({ code: 'ECONNRESET' });
  expect(asked).toHaveBeenCalledWith(host, target);
});

test('a client is served by a task of which the rules of policies hear a moment later', async () => {
  const isAllowed = vi.fn(() => true).mockReturnValueOnce(false);
  start({ isAllowed });
  const { socket, answer } = client(await door());
  socket.end('hello');
  await waker.lead([rule([await startTask()])]);
  expect(await answer).toBe('heard 5');
  expect(isAllowed).toHaveBeenCalledTimes(2);
});
