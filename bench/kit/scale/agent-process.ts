/**
 * A child process that runs many simulated agents, each with its own certificate and connections. It observes
 * their requests through Node's diagnostics channels, and reports to `AgentFleet` every second.
 */

import { subscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import tls from 'node:tls';
import { issueCertificate, type KeyPair } from '../../../api/server/access/pki.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { type AgentSettings, startAgent } from './simulated-agent.ts';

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
  /** The durations of lease renewals. One that failed counts with the time until it did. */
  renewalsMs: number[];
}

export interface Report {
  activities: Activity[];
  /** The number of watches and leases that a server has accepted so far, and that the first server has. */
  accepted: number;
  acceptedByFirst: number;
}

/** Limits the first connections, whose TLS handshakes real agents would not have to share one thread for. */
const connectingAtOnce = 12;

// This is OpenSSL's usual first choice. Some installations prefer P-384, which costs several times as much.
tls.DEFAULT_ECDH_CURVE = 'X25519';
process.once('disconnect', () => process.exit());
const [{ nodes, servers, authority, ...settings }] = (await once(process, 'message')) as [Assignment];
const firstHost = new URL(servers[0]!).host;
const activities: Activity[] = [];
const accepted = new Set<string>();
const acceptedByFirst = new Set<string>();

function activity(): Activity {
  const second = Math.floor(systemClock.now() / 1000);
  if (activities.at(-1)?.second !== second)
    activities.push({ second, requests: 0, connections: 0, lists: 0, probes: 0, renewalsMs: [] });
  return activities.at(-1)!;
}

function isRenewal({ method, path }: ClientRequest): boolean {
  return method === 'PUT' && path.includes('/leases/');
}

subscribe('http.client.request.start', (message) => {
  const { request } = message as { request: ClientRequest };
  const now = activity();
  now.requests++;
  if (!request.reusedSocket) now.connections++;
  if (request.path.includes('limit=')) now.lists++;
  if (request.path === '/livez') now.probes++;
  const startMs = performance.now();
  if (isRenewal(request))
    request.once('close', () => activity().renewalsMs.push(performance.now() - startMs));
});

subscribe('http.client.response.finish', (message) => {
  const { request, response } = message as { request: ClientRequest; response: IncomingMessage };
  if (response.statusCode !== 200 || !(isRenewal(request) || request.path.includes('watch=true'))) return;
  const id = `${request.getHeader('user-agent')} ${request.path.split('resourceVersion=')[0]}`;
  accepted.add(id);
  if (request.getHeader('host') === firstHost) acceptedByFirst.add(id);
});

const pairs: KeyPair[] = [];
for (const node of nodes) {
  const subject = { commonName: `system:node:${node}`, organizations: ['system:nodes'] };
  pairs.push(await issueCertificate(authority, { ...subject, usage: 'client', days: 365 }));
}

setInterval(() => {
  const counts = { accepted: accepted.size, acceptedByFirst: acceptedByFirst.size };
  process.send!({ activities: activities.splice(0), ...counts } satisfies Report);
}, 1000);

await once(process, 'message');
for (const [at, { certPem, keyPem }] of pairs.entries()) {
  const identity = { ca: authority.certPem, clientCertificate: certPem, clientKey: keyPem };
  startAgent(
    nodes[at]!,
    { server: servers[at % servers.length]!, servers, namespace: 'default', ...identity },
    settings,
  );
  while ((at + 1) * (settings.watches + 1) - accepted.size > connectingAtOnce) await sleep(systemClock, 5);
}
