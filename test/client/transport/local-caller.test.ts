/**
 * Tests which loopback callers are trusted as the operator. Cases with containers and other users need root
 * and are in test/e2e/mesos/scheduler.suite.ts.
 */
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { LocalCallers } from '../../../client/transport/local-caller.ts';
import { endText } from '../../../client/transport/socket-owner.ts';

async function listening(): Promise<{ port: number; accepted: Promise<Socket> }> {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const accepted = once(server, 'connection').then(([socket]) => socket as Socket);
  onTestFinished(async () => {
    (await accepted).destroy();
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, accepted };
}

/**
 * Runs a script at `path` that opens a connection, and returns why that caller is refused, or undefined if it
 * is accepted.
 */
async function refusalOfProgram(path: string): Promise<string | undefined> {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-caller-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const { port, accepted } = await listening();
  const file = join(directory, path);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, `import('node:net').then((net) => net.connect(${port}, '127.0.0.1').resume());`);
  const program = execa(process.execPath, [file]);
  const socket = await accepted;
  const refusal = await new LocalCallers().refusalOf(socket);
  socket.end();
  await program;
  return refusal;
}

it('accepts another process of the same user', async () => {
  expect(await refusalOfProgram('framework/main.js')).toBeUndefined();
});

it.each(['nodeagent/main.js', 'controllers/main.js', 'api/server/main.js'])(
  'refuses %s, which connects on behalf of tenants',
  async (path) => {
    expect(await refusalOfProgram(path)).toBe('the connection was forwarded by a Gantry component');
  },
);

it('refuses a caller that closes its socket before it is identified', async () => {
  const { port, accepted } = await listening();
  const client = connect(port, '127.0.0.1');
  const socket = await accepted;
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  await once(client.destroy(), 'close');
  expect(await new LocalCallers().refusalOf({ remoteAddress, remotePort, localAddress, localPort })).toMatch(
    /^the caller/,
  );
});

it('refuses a connection whose other end is not on this machine', async () => {
  const ends = { remoteAddress: '192.0.2.7', remotePort: 40_000, localAddress: '192.0.2.1', localPort: 5050 };
  expect(await new LocalCallers().refusalOf(ends)).toMatch(/on another machine/);
});

it('writes IPv6 addresses as the kernel does', () => {
  expect(endText('::1', 5050)).toBe('00000000000000000000000001000000:13BA');
  expect(endText('fd00::102:304', 80)).toBe('000000FD000000000000000004030201:0050');
});
