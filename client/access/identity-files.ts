/**
 * Replaces a certificate and its key on disk, safely against concurrent readers and power loss. Two files
 * cannot be replaced atomically, so both are stored in the certificate file and the key path is a symlink to
 * it. Each reader picks the PEM block that it needs.
 */
import { randomBytes } from 'node:crypto';
import { lstat, readFile, rename, symlink } from 'node:fs/promises';
import { dirname, relative } from 'node:path';
import { replaceFile } from './shared-file.ts';

/** The paths of a certificate file and its key file. */
export interface IdentityFiles {
  certificate: string;
  key: string;
}

/** Replaces the certificate and key atomically, so that the files always contain a matching pair. */
export async function replaceIdentity(
  { certificate, key }: IdentityFiles,
  { certPem, keyPem }: { certPem: string; keyPem: string },
): Promise<void> {
  const write = (cert: string, own: string): Promise<void> =>
    replaceFile(certificate, `${cert.trimEnd()}\n${own.trimEnd()}\n`, 0o600);
  if (certificate !== key && !(await lstat(key)).isSymbolicLink()) {
    await write(await readFile(certificate, 'utf8'), await readFile(key, 'utf8'));
    const link = `${key}.${randomBytes(4).toString('hex')}.tmp`;
    await symlink(relative(dirname(key), certificate), link);
    await rename(link, key);
  }
  await write(certPem, keyPem);
}
