/**
 * The Unix socket on which the supervisor helps agents pull images and resolve names. Unlike them, it runs as the
 * user, with the environment of `gantry up` and in the machine's network (design 0126).
 *
 *   GET /logins?registry=HOST   the user's logins for these registries, read at each request
 *   GET /dns/address?host=HOST  the host's IPv4 address
 *   POST /dns/udp, /dns/tcp     the response of the machine's name servers to the DNS query in the body
 *   CONNECT localhost:PORT      a connection to a registry on the machine's loopback
 *
 * Invariant: only the cluster's owner can open the socket, and no login is written to a file or a log.
 */
import { once } from 'node:events';
import { chmod, mkdir, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { Socket } from 'node:net';
import { dirname, resolve } from 'node:path';
import { type Duplex, pipeline } from 'node:stream';
import { isRegistryHost } from '../../api/kinds/tasks/image-reference.ts';
import { matchesHost } from '../../api/registry/host-pattern.ts';
import { isLoopback } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Environment } from '../../lib/outbound/environment.ts';
import { endpointOf } from '../../lib/outbound/route.ts';
import { shortSocketAddress } from '../../lib/socket-path.ts';
import { connectTcp, type UserLogins } from '../../nodeagent/images/registry/supervisor-client.ts';
import { userLogins } from '../../nodeagent/images/registry/user-logins.ts';
import { answerNameRequest } from './outbound/name-requests.ts';

export interface PullSocketOptions {
  env: Environment;
  logger: Logger;
  /** Names are resolved only for a cluster that is online. */
  isOnline?: () => boolean;
  /** A credential helper that hangs delays each pull by this long. */
  helperTimeoutMs?: number;
}

/** Returns a function that closes the socket. */
export async function servePullSocket(
  path: string,
  options: PullSocketOptions,
): Promise<() => Promise<void>> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await chmod(dirname(path), 0o700);
  await rm(path, { force: true });
  const closed = new AbortController();
  // Nodes that pull at the same time share one lookup, so that a keychain prompts only once.
  const lookups = new Map<string, Promise<UserLogins>>();
  const server = createServer((request, response) => {
    const { url = '' } = request;
    if (url.startsWith('/dns/')) {
      if (!options.isOnline?.()) return void response.end();
      return void answerNameRequest(request).then(
        (body) => response.end(body),
        () => response.destroy(),
      );
    }
    const registries = new URLSearchParams(url.split('?')[1]).getAll('registry').filter(isRegistryHost);
    const lookup =
      lookups.get(url) ?? findLogins(registries, options, closed.signal).finally(() => lookups.delete(url));
    lookups.set(url, lookup);
    lookup.then(
      (found) => response.end(JSON.stringify(found)),
      () => response.destroy(),
    );
  });
  server.on('connect', ({ url = '' }, agent) => void relay(url, agent));
  const { address, release } = await shortSocketAddress(path);
  await once(server.listen(address), 'listening');
  return () => {
    closed.abort();
    server.close();
    return release();
  };
}

async function findLogins(
  registries: readonly string[],
  { env, logger, helperTimeoutMs = 20_000 }: PullSocketOptions,
  signal: AbortSignal,
): Promise<UserLogins> {
  const wanted: string[] = [];
  for (const registry of registries) {
    const probe = await connectToLoopback(registry);
    probe?.destroy();
    // If the machine's port is closed, the agent uses the node's own, on which a task could listen.
    if (probe || !isLoopback(registry)) wanted.push(registry);
  }
  let isIncomplete = false;
  const onOutput = (warning: string): void => {
    isIncomplete = true;
    logger.warn({ registries }, warning);
  };
  const all = await userLogins(wanted, { env: withAbsolutePaths(env), signal, onOutput, helperTimeoutMs });
  const logins = all.filter(({ scope }) =>
    wanted.some((registry) => matchesHost(scope.split('/')[0]!, registry)),
  );
  return { logins, isIncomplete };
}

/** The supervisor runs in /, and PWD names the directory of `gantry up`. */
function withAbsolutePaths(env: Environment): Environment {
  const absolute = (name: string): string | undefined => env[name] && resolve(env['PWD'] ?? '/', env[name]);
  return {
    ...env,
    DOCKER_CONFIG: absolute('DOCKER_CONFIG'),
    REGISTRY_AUTH_FILE: absolute('REGISTRY_AUTH_FILE'),
  };
}

async function relay(address: string, agent: Duplex): Promise<void> {
  agent.on('error', () => {});
  const registry = await connectToLoopback(address);
  if (!registry) return void agent.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
  agent.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeline(agent, registry, agent, () => {});
}

/** Returns undefined if the port is closed, or if the address is not a loopback address. */
async function connectToLoopback(address: string): Promise<Socket | undefined> {
  const url = `https://${address}`;
  if (!isLoopback(address) || !URL.canParse(url)) return undefined;
  return connectTcp(endpointOf(new URL(url))).catch(() => undefined);
}
