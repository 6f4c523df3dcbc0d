/**
 * `gantry key …`: manages the keys that encrypt the cluster's Secrets. Only `key save` exposes key material,
 * and only to a file.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { messageOf } from '../../lib/errors.ts';
import { readAll } from '../../lib/read-all.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';

const path = '/secret-keys';

interface KeysResponse {
  keys: { id: string; made: string; secrets: number; versions: number }[];
  /** The number of Secrets that are not encrypted. */
  plain: number;
  /** The Secrets whose encryption key is missing, as `namespace/name`. */
  unreadable: string[];
  problem?: string;
}

export const listKeys: CommandFunction = async (context) => {
  const { client } = await context.session();
  const { keys, plain, unreadable, problem } = (await client.raw(path)) as KeysResponse;
  const nowMs = context.clock.now();
  const rows = keys.map(({ id, made, secrets, versions }, at) => [
    id,
    age(made, nowMs),
    at === 0 ? 'encrypts' : 'reads',
    String(secrets),
    String(versions),
  ]);
  context.io.out(formatTable([['ID', 'AGE', 'USE', 'SECRETS', 'PAST VERSIONS'], ...rows]));
  if (problem) context.io.out(`\n${problem}\n`);
  if (plain > 0)
    context.io.out(
      `\n${plain} Secrets are not encrypted yet. The API server encrypts them automatically, unless the cluster still runs, or could be rolled back to, a release without encryption support.\n`,
    );
  if (unreadable.length > 0)
    context.io.out(`\nCannot decrypt these Secrets because their key is missing: ${unreadable.join(', ')}\n`);
  return 0;
};

export const rotateKeys: CommandFunction = async (context) => {
  const { client } = await context.session();
  const { id } = (await client.raw(path, { method: 'POST' })) as { id: string };
  context.io.out(`key ${id} now encrypts Secrets; existing Secrets are re-encrypted in the background\n`);
  context.io.err(
    "Backups do not include the key. Export it with 'gantry key save <file>' and store it separately.\n",
  );
  return 0;
};

export const saveKeys: CommandFunction = async (context, [file = '']) => {
  const { client } = await context.session();
  const content = await readAll(client.stream(`${path}/content`, context.signal));
  // Never overwrite a file: it may be readable by other users, or hold the keys of another cluster.
  await writeFile(file, content, { mode: 0o600, flag: 'wx' }).catch(throwKeyFileError);
  context.io.out(`keys saved to ${file}; anyone with this file and a backup can read all Secrets\n`);
  return 0;
};

export const addKeys: CommandFunction = async (context, [file = '']) => {
  const { client } = await context.session();
  const text = await readFile(file).then(decodeLeniently, throwKeyFileError);
  const call = { method: 'POST', body: Buffer.from(text), contentType: 'text/plain' };
  const { added } = (await client.raw(`${path}/content`, call)) as { added: string[] };
  context.io.out(`Secrets encrypted with the added keys (${added.join(', ')}) can now be read\n`);
  // A recovered cluster can have a new key. Say so, or the operator assumes that this file also opens new
  // backups.
  const [current] = ((await client.raw(path)) as KeysResponse).keys;
  if (current && !added.includes(current.id))
    context.io.out(
      `This cluster encrypts Secrets with key ${current.id}, which ${file} does not hold. Its backups need that key; export it with 'gantry key save <file>'\n`,
    );
  return 0;
};

function throwKeyFileError(error: unknown): never {
  throw new UsageError(`cannot use the key file: ${messageOf(error)}`);
}
