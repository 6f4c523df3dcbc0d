/**
 * Runs in its own network namespace, with a UDP service that has two endpoints. Prints which endpoint
 * responds to a client that keeps its socket while its endpoint is removed, and to a client that reconnects
 * while the table is reloaded.
 */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import type { Client } from '../../../client/client.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import type { ServiceData } from '../../../nodeagent/network/service-data.ts';
import { ServiceProxy } from '../../../nodeagent/network/service-proxy.ts';
import { service, slice } from '../../nodeagent/dns/names.ts';

const [first, second] = ['10.0.0.1', '10.0.0.2'] as const;
const port = { name: 'http', protocol: 'UDP' as const };
let endpoints: string[] = [first];
const clusterIP = '10.96.0.7';
const [nodeAddress, nodePort] = ['192.0.2.1', 30053] as const;
const ports = [{ ...port, port: 53, nodePort }];
const names = service('names', { clusterIP, sessionAffinity: 'ClientIP', ports });
const data = {
  isKnown: true,
  services: () => [names],
  slicesOf: () => [
    { ...slice(endpoints.map((each) => ({ addresses: [each] }))), ports: [{ ...port, port: 8080 }] },
  ],
  onChange: () => {},
};

async function ask(client: Socket, at = 53, address = clusterIP): Promise<string> {
  client.send('who is there?', at, address);
  return String((await once(client, 'message'))[0]);
}

async function listen(address: string): Promise<void> {
  const server = createSocket('udp4').unref();
  server.on('message', (_message, from) => server.send(address, from.port, from.address));
  server.bind(8080, address);
  await once(server, 'listening');
}

await runCommand('ip', ['link', 'set', 'lo', 'up']);
await runCommand('ip', ['route', 'add', '10.96.0.0/16', 'dev', 'lo']);
await runCommand('ip', ['address', 'add', nodeAddress, 'dev', 'lo']);
for (const address of [first, second]) {
  await runCommand('ip', ['address', 'add', address, 'dev', 'lo']);
  await listen(address);
}
const facts = { node: 'n1', nodeAddresses: [nodeAddress], logger: silentLogger };
/** No service here scales from zero, so the proxy never uses the API client. */
const client = {} as Client;
const proxy = new ServiceProxy({ ...facts, data: data as unknown as ServiceData, client });
/** Loads the nftables table. */
const load = (): Promise<void> => proxy.start();
await load();
await proxy.stop();

const faithful = createSocket('udp4');
const kept = [await ask(faithful)];
endpoints = [second];
await load();
kept.push(await ask(faithful));
faithful.close();

endpoints = [first, second];
const returning: string[] = [];
for (let visits = 0; visits < 12; visits++) {
  await load();
  const client = createSocket('udp4');
  returning.push(await ask(client));
  client.close();
}

/** A restarted agent does not know the conntrack entries that its predecessor left. */
const staying = createSocket('udp4');
endpoints = [first];
await load();
const afterRestart = [await ask(staying)];
endpoints = [second];
const next = new ServiceProxy({ ...facts, data: data as unknown as ServiceData, client });
await next.start();
afterRestart.push(await ask(staying));
staying.close();

/** This client sends to the node port before the service has an endpoint. */
const early = createSocket('udp4');
endpoints = [];
await next.start();
early.send('is anybody there?', nodePort, nodeAddress);
await once(early, 'listening');
endpoints = [first];
await next.start();
await next.stop();
const patient = await ask(early, nodePort, nodeAddress);
early.close();
process.stdout.write(JSON.stringify({ kept, returning, afterRestart, patient }));
