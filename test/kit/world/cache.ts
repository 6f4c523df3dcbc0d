/** Keeps the images of worlds between runs, and the CA that they trust. */
import { existsSync } from 'node:fs';
import { link, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createCertificateAuthority, type KeyPair } from '../../../api/server/access/pki.ts';
import { undefinedIfCode } from '../../../lib/errors.ts';
import { root } from '../../tiers/test-files.ts';

const directory = join(root, 'node_modules/.cache/world');

/** Returns the path of a file, which `create` writes on first use. If several tests do so at once, the first wins. */
export async function cachedFile(name: string, create: (draft: string) => Promise<void>): Promise<string> {
  const file = join(directory, name);
  if (existsSync(file)) return file;
  await mkdir(directory, { recursive: true });
  const scratch = await mkdtemp(join(directory, 'draft-'));
  try {
    await create(join(scratch, name));
    await link(join(scratch, name), file).catch(undefinedIfCode('EEXIST'));
    return file;
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Returns the CA that takes the place of the public ones. Nothing outside a world trusts it. */
export async function worldAuthority(): Promise<KeyPair> {
  const file = await cachedFile('authority.json', async (draft) =>
    writeFile(draft, JSON.stringify(await createCertificateAuthority('world'))),
  );
  return JSON.parse(await readFile(file, 'utf8'));
}
