/** Updates a machine's CA bundle (ca.crt) during a rotation of the cluster CA. */
import { readFile } from 'node:fs/promises';
import { rereadMs } from '../../api/meta/certificates/certificate.ts';
import { hasAllRootsOf } from '../../api/meta/certificates/trust.ts';
import { replaceFile } from './shared-file.ts';

/**
 * The time to wait after replacing certificate files, so that every process on the machine has reloaded them.
 */
export const settleMs = rereadMs + 500;

/**
 * Appends a root CA to the bundle. It must go at the end, because the controllers may use the bundle's first
 * CA to sign certificates.
 */
export async function addRoot(file: string, root: string): Promise<void> {
  const bundle = await readFile(file, 'utf8');
  if (!hasAllRootsOf(bundle, root)) await replaceFile(file, `${bundle.trimEnd()}\n${root}`, 0o644);
}

export async function trustOnly(file: string, root: string): Promise<void> {
  if ((await readFile(file, 'utf8')) !== root) await replaceFile(file, root, 0o644);
}
