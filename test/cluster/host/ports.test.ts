import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { isPortFree, listensOn, ReservedPorts } from '../../../cluster/host/ports.ts';
import { freePorts } from '../../kit/free-port.ts';

async function listening<T>(body: (port: number) => Promise<T>): Promise<T> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    return await body((server.address() as { port: number }).port);
  } finally {
    server.close();
  }
}

describe('ports', () => {
  it('reserves the preferred port if it is free, and a higher one otherwise', async () => {
    await listening(async (taken) => {
      const ports = new ReservedPorts();
      expect(await isPortFree(taken)).toBe(false);
      expect(await ports.tryReserve(taken)).toBe(false);
      const port = await ports.reserve(taken);
      ports.release();
      expect(port).toBeGreaterThan(taken);
      expect(await ports.reserve(port)).toBe(port);
      ports.release();
    });
  });

  it('reserves a port for only one caller until that caller releases it', async () => {
    const [first, second] = [new ReservedPorts(), new ReservedPorts()];
    const [port = 0] = await freePorts(1);
    const [one, other] = await Promise.all([first.reserve(port), second.reserve(port)]);
    expect(one).not.toBe(other);
    first.release();
    expect(await second.tryReserve(one)).toBe(true);
    second.release();
  });

  it('detects whether a process listens on a port', async () => {
    await listening(async (port) => {
      expect(listensOn(process.pid, port)).toBe(true);
      expect(listensOn(process.ppid, port)).toBe(false);
    });
    const [unused = 0] = await freePorts(1);
    expect(listensOn(process.pid, unused)).toBe(false);
  });
});
