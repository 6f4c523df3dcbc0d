/**
 * Opens the store that the `--store` flag names:
 *
 *   memory
 *   embedded:<directory>
 *   etcd://host:port[,host:port…][?prefix=/gantry/&ca=<file>&cert=<file>&key=<file>]
 */

import { readFile } from 'node:fs/promises';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { ApiError } from '../meta/api-error.ts';
import type { EtcdTls } from './etcd-client-options.ts';
import type { EtcdEndpoints } from './etcd-endpoints.ts';
import type { EtcdOptions } from './etcd-store.ts';
import { defaultCompactEverySeconds } from './periodic-compaction.ts';
import type { Store } from './store.ts';

export interface OpenStoreOptions extends Pick<EtcdOptions, 'dataDirectory' | 'outageAdvice'> {
  clock: Clock;
  logger: Logger;
  /**
   * Called when a write has failed and the store must be reopened. A process cannot open the same store
   * twice, so the API server handles this by exiting and being restarted.
   */
  onBroken?: () => void;
  /** The key prefixes whose values the embedded store does not hold in memory. */
  diskOnlyPrefixes?: readonly string[];
  /**
   * Whether the store is opened as the destination of a data migration. The migration may be a new one, or
   * one that was interrupted earlier.
   */
  isMoveTarget?: boolean;
}

type StoreAddress =
  | { type: 'memory' }
  | { type: 'embedded'; directory: string }
  | { type: 'etcd'; endpoints: string[]; prefix?: string; tlsFiles?: TlsFiles };

interface TlsFiles {
  ca: string;
  cert?: string;
  key?: string;
}

const endpointShape = /^(?:[A-Za-z0-9.-]+|\[[0-9a-fA-F:.]+\]):\d{1,5}$/;
const etcdParameters = new Set(['prefix', 'ca', 'cert', 'key']);

/**
 * Opens a store. Throws ApiError BadRequest for an invalid address, and ServiceUnavailable if the store
 * cannot be opened.
 */
export async function openStore(url: string, options: OpenStoreOptions): Promise<Store> {
  const address = parseStoreAddress(url);
  const compactEverySeconds = defaultCompactEverySeconds;
  // Import lazily, so that a process does not load gRPC or native code that it does not use.
  switch (address.type) {
    case 'memory': {
      const { openMemoryStore } = await import('./memory-store.ts');
      return openMemoryStore({ ...options, compactEverySeconds });
    }
    case 'embedded': {
      const { openEmbeddedStore } = await import('./embedded-store.ts');
      return openEmbeddedStore(address.directory, options);
    }
    case 'etcd': {
      const [{ EtcdStore }, { MigratedStore }] = await Promise.all([
        import('./etcd-store.ts'),
        import('./migrated-store.ts'),
      ]);
      const { tlsFiles, ...rest } = address;
      const tls = tlsFiles && (await readTls(tlsFiles));
      const store = new EtcdStore({ ...rest, ...options, compactEverySeconds, ...(tls ? { tls } : {}) });
      return options.isMoveTarget ? store : new MigratedStore(store);
    }
  }
}

/**
 * Connects to etcd for administrative calls, such as listing its members. Returns undefined if `url` names a
 * different type of store.
 */
export async function connectToEtcd(url: string, clock: Clock): Promise<EtcdEndpoints | undefined> {
  const address = parseStoreAddress(url);
  if (address.type !== 'etcd') return undefined;
  const { EtcdEndpoints } = await import('./etcd-endpoints.ts');
  const tls = address.tlsFiles && (await readTls(address.tlsFiles));
  return new EtcdEndpoints({ endpoints: address.endpoints, tls, clock });
}

export function parseStoreAddress(url: string): StoreAddress {
  if (url === 'memory') return { type: 'memory' };
  if (url.startsWith('embedded:')) {
    const directory = url.slice('embedded:'.length);
    if (directory !== '') return { type: 'embedded', directory };
  }
  if (url.startsWith('etcd://')) return parseEtcd(url);
  throw invalid(
    url,
    'expected memory, embedded:<directory> or etcd://host:port[,host:port…]; for TLS etcd://host:port?ca=<file>&cert=<file>&key=<file>',
  );
}

function parseEtcd(url: string): StoreAddress {
  const [hosts = '', query = ''] = url.slice('etcd://'.length).split('?');
  const endpoints = hosts.replace(/\/$/, '').split(',');
  for (const endpoint of endpoints) {
    const port = Number(endpoint.slice(endpoint.lastIndexOf(':') + 1));
    if (!endpointShape.test(endpoint) || port < 1 || port > 65_535) {
      throw invalid(url, `${JSON.stringify(endpoint)} is not host:port`);
    }
  }
  const parameters = new URLSearchParams(query);
  for (const name of parameters.keys()) {
    if (!etcdParameters.has(name)) {
      throw invalid(
        url,
        `unknown parameter ${JSON.stringify(name)}; supported parameters are ${[...etcdParameters].join(', ')}`,
      );
    }
  }
  const { prefix, ...files } = Object.fromEntries(parameters) as Partial<TlsFiles> & { prefix?: string };
  return {
    type: 'etcd',
    endpoints,
    ...(prefix === undefined ? {} : { prefix }),
    ...tlsFilesOf(url, files),
  };
}

function tlsFilesOf(url: string, { ca, cert, key }: Partial<TlsFiles>): { tlsFiles?: TlsFiles } {
  if ((cert === undefined) !== (key === undefined))
    throw invalid(url, 'cert and key must be specified together');
  if (ca === undefined && cert !== undefined)
    throw invalid(url, 'the ca parameter is required when cert and key are specified');
  if (ca === undefined) return {};
  return { tlsFiles: { ca, ...(cert && key ? { cert, key } : {}) } };
}

async function readTls({ ca, cert, key }: TlsFiles): Promise<EtcdTls> {
  return {
    ca: await readTlsFile(ca),
    ...(cert && key ? { cert: await readTlsFile(cert), key: await readTlsFile(key) } : {}),
  };
}

async function readTlsFile(path: string): Promise<Buffer> {
  try {
    return await readFile(path);
  } catch (error) {
    throw new ApiError(
      'BadRequest',
      `cannot read the TLS file ${path}, which is needed to connect to the etcd store`,
      {},
      error,
    );
  }
}

function invalid(url: string, why: string): ApiError {
  return new ApiError('BadRequest', `${JSON.stringify(url)} is not a valid store address: ${why}`);
}
