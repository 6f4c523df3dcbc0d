/** A machine's ca.crt during a rotation of the cluster CA. */
import { readFile } from 'node:fs/promises';
import { rereadMs } from '../../api/meta/certificates/certificate.ts';
import { hasAllRootsOf } from '../../api/meta/certificates/trust.ts';
import { replaceFile } from './shared-file.ts';

/** After so long, the processes of a machine have read the files that were replaced. */
export const settleMs = rereadMs + 500;

/** Appends the root: the first certificate in the file may be the one that the controllers sign with. */
export async function addRoot(file: string, root: string): Promise<void> {
  const bundle = await readFile(file, 'utf8');
  if (!hasAllRootsOf(bundle, root)) await replaceFile(file, `${bundle.trimEnd()}\n${root}`, 0o644);
}

export async function trustOnly(file: string, root: string): Promise<void> {
  if ((await readFile(file, 'utf8')) !== root) await replaceFile(file, root, 0o644);
}
