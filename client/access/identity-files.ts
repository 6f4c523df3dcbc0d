/**
 * Replaces a certificate and its key on disk. The replacement is safe even if another process is reading the
 * files or the machine loses power.
 *
 * Two separate files cannot be replaced atomically. The certificate file therefore holds both the certificate
 * and the key, and the key path is a symlink to that file. Each reader picks the PEM block that it needs.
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
