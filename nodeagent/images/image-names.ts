/**
 * Maps image names to digests on this node. Each image name has a file, `names/<escaped name>`, that holds
 * the digest and whether the image was pulled. If the image name is too long for a file name, a hash of it is
 * used instead. The file then also contains the full image name.
 *
 * Invariant: a name always refers to a complete image, because the name's file is written atomically after
 * the image is stored.
 */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { writeStoreFile } from './atomic-file.ts';

/**
 * The digest that an image name refers to, and the origin of the image: loaded from an archive or pulled from
 * a registry.
 */
export interface NamedImage {
  digest: string;
  origin: 'loaded' | 'pulled';
}

const maxFileNameLength = 255;
const entry = /^(sha256:[a-f0-9]{64})( pulled)?(?:\n(.+))?$/;

/** Returns the image that a name refers to. Like all functions in this file, it expects a normalized name. */
export async function lookUpImageName(directory: string, name: string): Promise<NamedImage | undefined> {
  return (await readEntry(directory, fileOf(name)))?.image;
}

export async function writeName(
  directory: string,
  name: string,
  { digest, origin }: NamedImage,
): Promise<void> {
  const file = fileOf(name);
  const content = origin === 'pulled' ? `${digest} pulled` : digest;
  await writeStoreFile(
    directory,
    join(directory, 'names', file),
    isHash(file) ? `${content}\n${name}` : content,
  );
}

export async function removeName(directory: string, name: string): Promise<void> {
  await rm(join(directory, 'names', fileOf(name)), { force: true });
}

/** Returns all image names on the node, each with the image it refers to. */
export async function readNames(directory: string): Promise<Map<string, NamedImage>> {
  const files = await readdir(join(directory, 'names')).catch(ifMissing([]));
  const entries = await Promise.all(files.map((file) => readEntry(directory, file)));
  return new Map(entries.flatMap((each) => (each ? [[each.name, each.image]] : [])));
}

async function readEntry(
  directory: string,
  file: string,
): Promise<{ name: string; image: NamedImage } | undefined> {
  const text = await readPolledFile(join(directory, 'names', file)).catch(
    ifMissing('', 'EISDIR', 'ENAMETOOLONG'),
  );
  const [, digest, pulled, longName] = entry.exec(text) ?? [];
  if (digest === undefined) return undefined;
  return {
    name: longName ?? decodeURIComponent(file),
    image: { digest, origin: pulled ? 'pulled' : 'loaded' },
  };
}

function fileOf(name: string): string {
  const escaped = encodeURIComponent(name);
  return escaped.length <= maxFileNameLength ? escaped : `.${sha256Hex(name)}`;
}

function isHash(file: string): boolean {
  return file.startsWith('.');
}
