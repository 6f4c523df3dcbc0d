/**
 * Starts and stops a Mesos master from its flags. Shared by the `gantry mesos` command and the standalone
 * gantry-mesos process.
 */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { ApiError } from '../api/meta/api-error.ts';
import type { Client } from '../client/client.ts';
import { systemClock } from '../lib/clock.ts';
import { isLoopback } from '../lib/ip-address.ts';
import type { Logger } from '../lib/logger.ts';
import { systemRandom } from '../lib/random.ts';
import { decodeText } from '../lib/text-encoding.ts';
import { operatorOnly, parseCredentials, parseListenAddress, requestAuthenticator } from './http/access.ts';
import { parseAcls } from './http/acls.ts';
import { hostAndPort } from './http/address.ts';
import { listen } from './http/server.ts';
import { MesosService } from './mesos-service.ts';

export interface MesosFlags {
  listen: string;
  /** The host to advertise to schedulers and other masters. Defaults to the listen address. */
  advertise?: string;
  tlsCert?: string;
  tlsKey?: string;
  credentials?: string;
  /**
   * If true, the Mesos master serves every process that can connect to its loopback address, including tasks
   * and other users' processes. This option applies only if the master has no credentials configured.
   */
  trustLoopback?: boolean;
  /**
   * The path of a Mesos ACL file. It says which principals (authenticated framework identities) may use which
   * Mesos roles (the groups among which resources are shared). If unset, any principal may use any Mesos
   * role.
   */
  acls?: string;
  /** Comma-separated principals that may see all frameworks and change agents. */
  operators?: string;
  identity?: string;
  /**
   * The master's region. Nodes in other regions are offered only to REGION_AWARE frameworks. If unset,
   * regions are ignored.
   */
  region?: string;
}

export interface MesosOptions extends MesosFlags {
  client: Client;
  logger: Logger;
  /** The namespace in which the Mesos master creates Framework objects. */
  namespace: string;
}

export interface RunningMaster {
  /** The master's URL, such as `http://127.0.0.1:5050`. */
  url: string;
  stop(): Promise<void>;
}

/** Starts a master and resolves once it is listening. Throws ApiError for invalid flag combinations. */
export async function serveMesos(options: MesosOptions): Promise<RunningMaster> {
  const { client, logger, namespace, region, identity = `${hostname()}_${randomUUID()}` } = options;
  const { host, port: wantedPort } = parseListenAddress(options.listen);
  const { tls, credentials, mayUseRole } = await readFiles(options);
  if (!isLoopback(host) && !(tls && credentials))
    throw new ApiError(
      'BadRequest',
      `--listen ${options.listen}: any client that can reach this address would get your permissions in the cluster; set --tls-cert, --tls-key and --credentials, or listen on 127.0.0.1`,
    );
  if (credentials && options.trustLoopback)
    throw new ApiError(
      'BadRequest',
      '--trust-loopback cannot be used with --credentials: give only one of them',
    );
  const operators = options.operators?.split(',').map((name) => name.trim()) ?? [];
  const unknown = operators.find((name) => !credentials?.has(name));
  if (unknown !== undefined)
    throw new ApiError(
      'BadRequest',
      `--operators: principal ${JSON.stringify(unknown)} has no secret; add it to the file given with --credentials`,
    );
  let service: MesosService | undefined;
  const server = await listen({
    host,
    port: wantedPort,
    ...(tls ? { tls } : {}),
    ...(credentials || options.trustLoopback ? {} : { admitConnection: operatorOnly() }),
    admit: requestAuthenticator(credentials),
    handle: async (request) => service?.handle(request) ?? { status: 503, body: 'the master is starting' },
  });
  // Clients cannot connect to a wildcard address, so advertise the host name instead.
  const reachable = host === '0.0.0.0' || host === '::' ? hostname() : host;
  const address = { hostname: options.advertise ?? reachable, port: server.port };
  service = new MesosService({
    client,
    logger,
    namespace,
    identity,
    address,
    ...(region === undefined ? {} : { region }),
    ...(mayUseRole ? { mayUseRole } : {}),
    operators,
    clock: systemClock,
    random: systemRandom,
  });
  service.start();
  const url = `${tls ? 'https' : 'http'}://${hostAndPort(host, server.port)}`;
  return {
    url,
    stop: async () => {
      await service?.stop();
      await server.close();
    },
  };
}

async function readFiles({ tlsCert, tlsKey, credentials, acls }: MesosFlags) {
  if ((tlsCert === undefined) !== (tlsKey === undefined))
    throw new ApiError('BadRequest', '--tls-cert and --tls-key must be specified together');
  const [cert, key, secrets, rules] = await Promise.all([tlsCert, tlsKey, credentials, acls].map(readOne));
  return {
    tls: cert && key ? { cert, key } : undefined,
    credentials: secrets && parseCredentials(decodeText(secrets)),
    mayUseRole: rules && parseAcls(decodeText(rules)),
  };
}

async function readOne(file: string | undefined): Promise<Buffer | undefined> {
  if (file === undefined) return undefined;
  try {
    return await readFile(file);
  } catch (error) {
    throw new ApiError('BadRequest', `cannot read ${file}: ${(error as Error).message}`, {}, error);
  }
}
