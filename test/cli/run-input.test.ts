/** The input of `gantry run`, over real WebSockets. The test plays the node. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import type { Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { channel } from '../../api/meta/streams/stream-channels.ts';
import { openInput, RunInput, type RunInputOptions } from '../../cli/run/run-input.ts';
import { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { VirtualClock } from '../../lib/clock.ts';
import { ReplayableInput } from '../../lib/replayable-input.ts';
import { eventuallyPasses } from '../kit/eventually.ts';

const taskOf = (attempt: number) =>
  ({
    metadata: { namespace: 'a', name: `j-0-${attempt}`, uid: `${attempt}` },
    spec: { index: 0, attempt },
  }) as Task;

async function run(options: Partial<RunInputOptions> = {}) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  const nodes: { socket: WebSocket; received: string }[] = [];
  server.on('connection', (socket) => {
    const node = { socket, received: '' };
    nodes.push(node);
    socket.on('message', (frame: Buffer) => {
      node.received += frame[0] === channel.stdin ? frame.subarray(1) : '<end>';
    });
  });
  const clock = new VirtualClock();
  const source = new PassThrough();
  const messages: string[] = [];
  const input = new RunInput({
    source: new ReplayableInput(source),
    clock,
    warn: (text) => messages.push(text),
    giveUp: (reason) => messages.push(`gave up: ${reason}`),
    async openStream() {
      const socket = new WebSocket(
        `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
        'v5.channel.k8s.io',
      );
      await once(socket, 'open');
      return new ChannelSocket(socket, clock);
    },
    ...options,
  });
  onTestFinished(async () => {
    await input.finish();
    for (const { socket } of nodes) socket.terminate();
    server.close();
  });
  const start = (attempt: number): void => input.onEvent({ type: 'started', task: taskOf(attempt) });
  const received = (...texts: string[]) =>
    eventuallyPasses(() => expect(nodes.map((node) => node.received)).toEqual(texts));
  const said = (text: string) =>
    eventuallyPasses(() => expect(messages).toEqual([expect.stringContaining(text)]));
  return { clock, messages, input, source, nodes, start, received, said };
}

async function cutShort() {
  const running = await run();
  running.start(0);
  running.source.write('one ');
  await running.received('one ');
  running.nodes[0]!.socket.terminate();
  await running.said('lost the connection');
  return running;
}

it('a run whose task got only a part of the input has no result', async () => {
  expect(await (await cutShort()).input.finish()).toContain('task j-0-0 got only a part of standard input');
});

it('a new attempt gets the input from its start, and gives the run a result again', async () => {
  const { input, source, start, received } = await cutShort();
  start(1);
  source.end('two');
  await received('one ', 'one two<end>');
  expect(await input.finish()).toBeUndefined();
});

it('a run gives up if its user may not attach', async () => {
  const { source, start, said } = await run({
    openStream: () => Promise.reject(new ApiError('Forbidden', 'cannot create tasks/attach')),
  });
  source.end('text');
  start(0);
  await said('gave up: cannot send standard input: cannot create tasks/attach');
});

it('a run gives up if it cannot attach for two minutes', async () => {
  const { clock, messages, source, start } = await run({
    openStream: () => Promise.reject(new ApiError('ServiceUnavailable', 'no WebSockets')),
  });
  source.end();
  start(0);
  await eventuallyPasses(async () => {
    await clock.advance(120_000);
    expect(messages.at(-1)).toBe('gave up: cannot send standard input: no WebSockets');
  });
});

it('a run gives up if its input cannot be read to the end', async () => {
  const { source, start, received, said } = await run();
  source.write('one ');
  start(0);
  await received('one ');
  source.destroy(new Error('EIO'));
  await said('gave up: cannot send standard input: EIO');
});

it('a pipe that has ended without data is no input, unlike one that has data or stays open', async () => {
  const clock = new VirtualClock();
  expect(await openInput(new PassThrough().end(), clock)).toBeUndefined();
  const filled = await openInput(new PassThrough().end('text'), clock);
  onTestFinished(() => filled?.close());
  expect(await text(filled!.fromStart())).toBe('text');
  const open = openInput(new PassThrough(), clock);
  await clock.advance(100);
  expect(await open).toBeDefined();
});

it('a run warns once if its input stays open and empty, and sends what comes later', async () => {
  const { clock, source, start, received, said } = await run();
  start(0);
  await clock.advance(60_000);
  start(1);
  await clock.advance(60_000);
  await said('add < /dev/null');
  source.end('late');
  await received('late<end>');
});
