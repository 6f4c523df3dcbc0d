/**
 * Runs in its own network namespace. Installs the rules for a Service with one stable task and two of a new
 * version, and prints the percentage of connections that the new version gets for each share.
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { execa } from 'execa';
import { trafficShareHint } from '../../../api/kinds/services/traffic-share.ts';
import { serviceTable } from '../../../nodeagent/network/service-table.ts';
import { servicePortRules } from '../../../nodeagent/network/virtual-ips.ts';
import { service, slice } from '../../nodeagent/dns/names.ts';

const [nodeAddress, clusterIP, stable] = ['10.0.0.1', '10.96.0.7', '10.0.0.2'];
const connections = 2000;
await execa('ip', ['link', 'set', 'lo', 'up']);
await execa('ip', ['address', 'add', `${nodeAddress}/16`, 'dev', 'lo']);
await execa('ip', ['route', 'add', clusterIP, 'dev', 'lo', 'src', nodeAddress]);
const server = createServer((socket) => socket.end(socket.localAddress ?? ''));
await once(server.listen(8080, '0.0.0.0'), 'listening');

async function measure(percent: number, sessionAffinity: string): Promise<number> {
  const hints = { [trafficShareHint]: { job: 'web', percent, isExact: true, isStrict: true } };
  const endpoints = [
    { addresses: [stable] },
    ...['10.0.0.3', '10.0.0.4'].map((one) => ({ addresses: [one], hints })),
  ];
  const rules = servicePortRules({
    services: [service('web', { clusterIP, sessionAffinity })],
    slicesOf: () => [slice(endpoints)],
    node: 'n1',
    nodeAddresses: [nodeAddress],
  });
  await execa('nft', ['-f', '-'], { input: serviceTable(rules, { nodeAddress }) });
  let count = 0;
  for (let at = 0; at < connections; at++) {
    // Each connection comes from another address, so session affinity treats it as a new client.
    const localAddress = `10.0.${1 + (at >> 7)}.${1 + (at & 127)}`;
    const [reply] = await once(connect({ host: clusterIP, port: 80, localAddress }), 'data');
    if (String(reply) !== stable) count++;
  }
  return (100 * count) / connections;
}

const results = [];
for (const [percent, affinity] of [[0], [1], [5], [50], [10, 'ClientIP']] as [number, string?][])
  results.push({ percent, measured: await measure(percent, affinity ?? 'None') });
server.close();
process.stdout.write(JSON.stringify(results));
