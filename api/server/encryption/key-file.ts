/**
 * The keys as text, a line each: `<id> <when it was made> <base64>`. They lie so beside the API server's other keys, and travel so from
 * server to server and with backups.
 */
import { randomUUID } from 'node:crypto';
import { open, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ApiError } from '../../meta/api-error.ts';
import { keyBytes, type SecretKey, secretKey } from './sealed-value.ts';

const head =
  '# Keys that the Secrets of this cluster are encrypted with. Whoever loses this file loses the Secrets.\n';

export function printKeys(keys: readonly SecretKey[]): string {
  return head + keys.map(({ id, made, bytes }) => `${id} ${made} ${bytes.toString('base64')}\n`).join('');
}

/** Throws ApiError BadRequest that names the line which is no key. */
export function parseKeys(text: string, file: string): SecretKey[] {
  return text.split('\n').flatMap((line, at) => {
    if (line.trim() === '' || line.startsWith('#')) return [];
    const [id, made = '', encoded = ''] = line.trim().split(/\s+/);
    const key = secretKey(Buffer.from(encoded, 'base64'), made);
    if (key.id === id && key.bytes.length === keyBytes && !Number.isNaN(Date.parse(made))) return key;
    throw new ApiError('BadRequest', `line ${at + 1} of ${file} is no key, or was changed`);
  });
}

/** None when there is no file. */
export async function readKeyFile(file: string): Promise<SecretKey[]> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
  return parseKeys(text, file);
}

/** It is on the disk, name and all, before anything is encrypted with what it has. */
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
    // It is tried again and again, and a full disk has no room for what is left each time.
    await rm(draft, { force: true });
    throw error;
  }
  const directory = await open(dirname(file), 'r');
  await directory.sync().finally(() => directory.close());
}
