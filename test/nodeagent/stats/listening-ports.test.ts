/** Tests how the agent finds listening ports, on real sockets of the test's process. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { listeningPortsOf } from '../../../nodeagent/stats/listening-ports.ts';

async function listen(host: string): Promise<number> {
  const server = createServer().listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

test("on the host network, a task's ports are those of its own processes", async () => {
  const [open, local] = [await listen('0.0.0.0'), await listen('127.0.0.1')];
  expect(await listeningPortsOf([process.pid], { hostNetwork: true })).toEqual(
    expect.arrayContaining([{ port: open }, { port: local, loopbackOnly: true }]),
  );
  expect((await listeningPortsOf([process.ppid], { hostNetwork: true })) ?? []).not.toContainEqual({
    port: open,
  });
});

test.each([true, false])('a process that has exited has no ports (hostNetwork: %s)', async (hostNetwork) => {
  expect(await listeningPortsOf([2 ** 30], { hostNetwork })).toBeUndefined();
});
