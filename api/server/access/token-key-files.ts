/**
 * Reads and writes two files in `--pki-dir`. `sa.key` holds the key that signs service account tokens.
 * `sa.pub` holds the public keys of earlier signing keys.
 */
import { existsSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readPki } from './server-files.ts';
import type { TokenKeys } from './service-account-tokens.ts';

/**
 * Matches a line such as `# rotation 3` in `sa.key`. The number is the ID of the key rotation that generated
 * this signing key. The ID and the key are in the same file, so that both are replaced atomically.
 */
const rotationLine = /^# rotation (\d+)$/m;

/** Reads the token keys. Throws ApiError BadRequest with the path of any file that cannot be read. */
export async function readTokenKeys(directory: string): Promise<TokenKeys> {
  const signing = await readPki(directory, 'sa.key');
  const former = existsSync(join(directory, 'sa.pub')) ? await readPki(directory, 'sa.pub') : '';
  return { signing, former, rotation: Number(rotationLine.exec(signing)?.[1] ?? 0) };
}

/**
 * Writes the keys for service account tokens. `sa.pub`, which holds the previous public keys, is written
 * before `sa.key`, which holds the new signing key. A server that is killed between the two writes therefore
 * still accepts all existing tokens.
 */
export async function writeTokenKeys(
  directory: string,
  { signing, former, rotation = 0 }: TokenKeys,
): Promise<void> {
  const replace = async (name: string, text: string): Promise<void> => {
    const file = join(directory, name);
    await writeFile(`${file}.tmp`, text, { mode: 0o600, flush: true });
    await rename(`${file}.tmp`, file);
  };
  await (former ? replace('sa.pub', former) : rm(join(directory, 'sa.pub'), { force: true }));
  await replace('sa.key', `# rotation ${rotation}\n${signing.replace(rotationLine, '').trimStart()}`);
}
