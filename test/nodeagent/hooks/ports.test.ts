import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { portsHook } from '../../../nodeagent/hooks/ports.ts';

let other: Server;
let port = 0;
beforeAll(async () => {
  other = createServer();
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  port = (other.address() as AddressInfo).port;
});
afterAll(() => other.close());

const refusal = async (hostIP?: string): Promise<string | undefined> => {
  const ports = [{ containerPort: port, protocol: 'TCP', ...(hostIP ? { hostIP } : {}) }];
  const start = { container: { ports }, node: { name: 'n1' }, record: { task: { spec: {} } } };
  return (await portsHook(start as unknown as Start))?.message;
};

test('a port in use by another process is rejected on that address and the wildcard, but not on others', async () => {
  const isTaken = `port ${port}/TCP is already in use by another process on node n1`;
  expect(await refusal('127.0.0.1')).toBe(isTaken);
  expect(await refusal('0.0.0.0')).toBe(isTaken);
  expect(await refusal('127.0.0.2')).toBeUndefined();
});

test('a hostIP that the node does not have is rejected', async () => {
  expect(await refusal('192.0.2.7')).toBe('hostIP 192.0.2.7 is not an address of node n1');
});
