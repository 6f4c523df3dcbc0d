/**
 * Reads the API server's TLS files from `--pki-dir`: its serving certificate, and the client certificate that
 * it presents to node agents.
 */
import { join } from 'node:path';
import { hasCode } from '../../../lib/errors.ts';
import { readPolledFile } from '../../../lib/polled-file.ts';
import { ApiError } from '../../meta/api-error.ts';

const fileNames = [
  'ca.crt',
  'apiserver.crt',
  'apiserver.key',
  'apiserver-client.crt',
  'apiserver-client.key',
] as const;

/** The PEM contents of the API server's TLS files, keyed by file name. */
export type ServerFiles = Record<(typeof fileNames)[number], string>;

/** Reads the TLS files. Throws ApiError BadRequest with the path of any file that cannot be read. */
export async function readServerFiles(directory: string): Promise<ServerFiles> {
  const entries = await Promise.all(
    fileNames.map(async (name) => [name, await readPki(directory, name)] as const),
  );
  return Object.fromEntries(entries) as ServerFiles;
}

export async function readPki(directory: string, name: string): Promise<string> {
  const path = join(directory, name);
  try {
    return await readPolledFile(path);
  } catch (error) {
    const isMissing = hasCode(error, 'ENOENT');
    throw new ApiError('BadRequest', `${path} ${isMissing ? 'does not exist' : 'cannot be read'}`, {}, error);
  }
}

export function certificatesIn(files: ServerFiles): Record<string, string> {
  return Object.fromEntries(Object.entries(files).filter(([name]) => name.endsWith('.crt')));
}

/**
 * Returns the TLS options for the API server's listener: its serving certificate and key, and the client CA.
 */
export function listenerIdentity(files: ServerFiles) {
  return { cert: files['apiserver.crt'], key: files['apiserver.key'], clientCa: files['ca.crt'] };
}

/** Returns the TLS client options with which the API server connects to node agents. */
export function callerIdentity(files: ServerFiles) {
  return { cert: files['apiserver-client.crt'], key: files['apiserver-client.key'], ca: files['ca.crt'] };
}
