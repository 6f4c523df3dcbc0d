/**
 * A child process that runs many simulated agents, each with its own certificate and connections. It counts
 * their requests, and reports to `AgentFleet` every second.
 */

import { once } from 'node:events';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createServer, Socket } from 'node:net';
import tls from 'node:tls';
import { issueCertificate, type KeyPair } from '../../../api/server/access/pki.ts';
import { keepAliveTimeout } from '../../../client/transport/http-server.ts';
import type { HttpsTransportOptions } from '../../../client/transport/https-transport.ts';
import { multiplexed } from '../../../client/transport/multiplexed-transport.ts';
import type { Transport, TransportHead, TransportRequest } from '../../../client/transport/transport.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { type AgentEndpoint, type AgentSettings, startAgent } from './simulated-agent.ts';

export interface Assignment extends AgentSettings {
  nodes: string[];
  /** The URLs of the API servers. The agents are divided evenly among them. */
  servers: string[];
  authority: KeyPair;
}

/** What the agents did in one second of wall-clock time. */
export interface Activity {
  second: number;
  requests: number;
  connections: number;
  lists: number;
  probes: number;
  statuses: number;
  summaries: number;
  sliceChanges: number;
  /** The durations of lease renewals. One that failed counts with the time until it did. */
  renewalsMs: number[];
}

export interface Report {
  activities: Activity[];
  /** The number of watches and leases that a server has accepted so far, and that the first server has. */
  accepted: number;
  acceptedByFirst: number;
  /** For each agent, the highest version of an EndpointSlice that it has received. */
  sliceVersions: number[];
}

/** Limits the agents that start at once. Real agents would not share one thread for their TLS handshakes. */
const connectingAtOnce = 25;

// This is OpenSSL's usual first choice. Some installations prefer P-384, which costs several times as much.
tls.DEFAULT_ECDH_CURVE = 'X25519';
// Real agents have a CPU each. To keep these from becoming the bottleneck, skip work that no server can observe.
Error.stackTraceLimit = 0;
let serverCertificate: unknown;
tls.TLSSocket.prototype.getPeerCertificate = new Proxy(tls.TLSSocket.prototype.getPeerCertificate, {
  apply: (read, socket, args) => (serverCertificate ??= Reflect.apply(read, socket, args)),
});
process.once('disconnect', () => process.exit());
const [{ nodes, servers, authority, ...settings }] = (await once(process, 'message')) as [Assignment];
const activities: Activity[] = [];
const accepted = new Set<string>();
const acceptedByFirst = new Set<string>();
const sliceVersions = nodes.map(() => 0);

function activity(): Activity {
  const second = Math.floor(systemClock.now() / 1000);
  if (activities.at(-1)?.second !== second)
    activities.push({
      second,
      requests: 0,
      connections: 0,
      lists: 0,
      probes: 0,
      statuses: 0,
      summaries: 0,
      sliceChanges: 0,
      renewalsMs: [],
    });
  return activities.at(-1)!;
}

// Count each new connection, with or without TLS.
Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
  apply(connect, socket, args) {
    activity().connections++;
    return Reflect.apply(connect, socket, args);
  },
});

function observed(options: HttpsTransportOptions): Transport {
  const transport = multiplexed(options);
  const isFirst = options.server === servers[0];
  return {
    request: (request) => count(request, transport.request(request), isFirst),
    stream: (request) => count(request, transport.stream(request), isFirst),
    close: () => transport.close(),
  };
}

async function count<T extends TransportHead>(
  { method, path, headers }: TransportRequest,
  pending: Promise<T>,
  isFirstServer: boolean,
): Promise<T> {
  const now = activity();
  now.requests++;
  if (path.includes('limit=')) now.lists++;
  if (path === '/livez') now.probes++;
  const isRenewal = method === 'PUT' && path.includes('/leases/');
  const startMs = performance.now();
  try {
    const response = await pending;
    if (response.status === 200 && path.includes('/status')) activity().statuses++;
    if (response.status === 200 && (isRenewal || path.includes('watch=true'))) {
      const id = `${headers['user-agent']} ${path.split('resourceVersion=')[0]}`;
      accepted.add(id);
      if (isFirstServer) acceptedByFirst.add(id);
    }
    return response;
  } finally {
    if (isRenewal) activity().renewalsMs.push(performance.now() - startMs);
  }
}

const endpoints = new Map<number | undefined, AgentEndpoint>();
const serving = await issueCertificate(authority, {
  commonName: 'agents',
  hosts: ['127.0.0.1'],
  usage: 'server',
  days: 1,
});
const summaries = createHttpsServer(
  { cert: serving.certPem, key: serving.keyPem, ca: authority.certPem, requestCert: true, keepAliveTimeout },
  ({ socket }, response) => {
    activity().summaries++;
    response.end(endpoints.get(socket.localPort)?.summary?.());
  },
);

/** Each agent has its own port, so that an API server needs a connection to each. */
async function openEndpoint(): Promise<AgentEndpoint> {
  const server = createServer((socket) => summaries.emit('connection', socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = { port: (server.address() as AddressInfo).port };
  endpoints.set(endpoint.port, endpoint);
  return endpoint;
}

const pairs: KeyPair[] = [];
for (const node of nodes) {
  const subject = { commonName: `system:node:${node}`, organizations: ['system:nodes'] };
  pairs.push(await issueCertificate(authority, { ...subject, usage: 'client', days: 365 }));
}

setInterval(() => {
  const counts = { accepted: accepted.size, acceptedByFirst: acceptedByFirst.size };
  process.send!({ activities: activities.splice(0), ...counts, sliceVersions } satisfies Report);
}, 1000);

await once(process, 'message');
for (const [at, { certPem, keyPem }] of pairs.entries()) {
  const identity = { ca: authority.certPem, clientCertificate: certPem, clientKey: keyPem };
  startAgent(
    nodes[at]!,
    { server: servers[at % servers.length]!, servers, namespace: 'default', ...identity },
    {
      ...settings,
      openTransport: observed,
      endpoint: await openEndpoint(),
      onSliceChange({ object }) {
        activity().sliceChanges++;
        sliceVersions[at] = Math.max(sliceVersions[at]!, Number(object.metadata.resourceVersion));
      },
    },
  );
  while (at + 1 - accepted.size / (settings.watches + 1) > connectingAtOnce) await sleep(systemClock, 5);
}
