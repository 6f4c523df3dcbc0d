/** Searches disks for data that must be stored only in encrypted form. */
import { createReadStream } from 'node:fs';
import { execa } from 'execa';
import type { Secret } from '../../../api/kinds/resources.ts';
import { volumeKeyField, volumeKeyType } from '../../../api/kinds/storage/encrypted-volume.ts';
import { hasCode } from '../../../lib/errors.ts';

/** Returns each volume key among the Secrets as bytes, in base64 and in hexadecimal. */
export function keyForms(secrets: readonly Secret[]): Buffer[] {
  return secrets
    .filter(({ type }) => type === volumeKeyType)
    .map(({ data }) => Buffer.from(data?.[volumeKeyField] ?? '', 'base64'))
    .flatMap((key) => [key, Buffer.from(key.toString('base64')), Buffer.from(key.toString('hex'))]);
}

/** Returns the files that hold one of the needles. It reads images as raw bytes, and does not enter their mounts. */
export async function filesWith(
  needles: readonly (string | Buffer)[],
  ...places: string[]
): Promise<string[]> {
  const { stdout } = await execa('find', [...places, '-xdev', '-ignore_readdir_race', '-type', 'f']);
  const found: string[] = [];
  for (const file of stdout.split('\n').filter(Boolean)) if (await holds(file, needles)) found.push(file);
  return found;
}

async function holds(file: string, needles: readonly (string | Buffer)[]): Promise<boolean> {
  const overlap = Math.max(...needles.map(({ length }) => length));
  const zeros = Buffer.alloc(2 ** 20);
  let tail: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of createReadStream(file, {
      highWaterMark: zeros.length,
    }) as AsyncIterable<Buffer>) {
      const seam = Buffer.concat([tail, chunk.subarray(0, overlap)]);
      const parts = chunk.equals(zeros) ? [seam] : [seam, chunk];
      if (parts.some((part) => needles.some((needle) => part.includes(needle)))) return true;
      tail = chunk.subarray(-overlap);
    }
  } catch (error) {
    // A running cluster deletes files, and mounts its network namespaces on others.
    if (!hasCode(error, 'ENOENT') && !hasCode(error, 'EINVAL')) throw error;
  }
  return false;
}
