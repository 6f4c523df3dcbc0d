/**
 * The text format for the keys that encrypt Secrets. Each line holds one key: `<id> <creation time>
 * <base64>`. The format is used in three places:
 *
 * - The key file, which is stored next to the API server's other keys.
 * - Transfers of keys between API servers.
 * - Key exports that accompany backups.
 */
import { randomUUID } from 'node:crypto';
import { open, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { undefinedIfCode } from '../../../lib/errors.ts';
import { ApiError } from '../../meta/api-error.ts';
import { keyBytes, type SecretKey, secretKey } from './encrypted-value.ts';

const head =
  '# The encryption keys of the Secrets of this cluster. Without this file, the Secrets cannot be read.\n';

export function printKeys(keys: readonly SecretKey[]): string {
  return head + keys.map(({ id, made, bytes }) => `${id} ${made} ${bytes.toString('base64')}\n`).join('');
}

/**
 * Parses a key file. Throws ApiError BadRequest with the number of the first line that is not a valid key.
 */
export function parseKeys(text: string, file: string): SecretKey[] {
  return text.split('\n').flatMap((line, at) => {
    if (line.trim() === '' || line.startsWith('#')) return [];
    const [id, made = '', encoded = ''] = line.trim().split(/\s+/);
    const key = secretKey(Buffer.from(encoded, 'base64'), made);
    if (key.id === id && key.bytes.length === keyBytes && !Number.isNaN(Date.parse(made))) return key;
    throw new ApiError(
      'BadRequest',
      `line ${at + 1} of ${file} is not a valid encryption key, or has been modified`,
    );
  });
}

/** Reads the keys from a key file. Returns an empty list if the file does not exist. */
export async function readKeyFile(file: string): Promise<SecretKey[]> {
  const text = (await readFile(file, 'utf8').catch(undefinedIfCode('ENOENT'))) ?? '';
  return parseKeys(text, file);
}

/**
 * Writes the key file atomically. Both the file and its directory are synced, so that a key is durable before
 * it encrypts anything.
 */
export async function writeKeyFile(file: string, keys: readonly SecretKey[]): Promise<void> {
  const draft = `${file}.${randomUUID()}.tmp`;
  try {
    const handle = await open(draft, 'wx', 0o600);
    try {
      await handle.writeFile(printKeys(keys));
      await handle.sync();
    } finally {
      await handle.close();
    }
    await rename(draft, file);
  } catch (error) {
    // Remove the temporary file if the write fails. Failed writes are retried, and each attempt would
    // otherwise leave another temporary file behind, even when the disk is full.
    await rm(draft, { force: true });
    throw error;
  }
  const directory = await open(dirname(file), 'r');
  await directory.sync().finally(() => directory.close());
}
