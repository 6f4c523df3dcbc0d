/** Reads a zip archive into the same entries as a tar archive, so that both are unpacked with the same checks. */
import { openPromise } from 'yauzl';
import { readBounded } from '../read-all.ts';
import { type ArchiveEntry, ArchiveError, maxNameBytes } from './entry.ts';

const madeByUnix = 3;
const linkType = 0o12;
const directoryType = 0o04;

/**
 * Yields the entries of a zip archive. Throws if the archive is malformed, or if an entry is encrypted or
 * uses an unsupported compression method.
 */
export async function* readZip(file: string): AsyncGenerator<ArchiveEntry> {
  // Decode entry names here instead of in the yauzl library. yauzl decodes a name as CP437 unless the entry
  // has the UTF-8 flag. Unix tools write UTF-8 names without setting that flag.
  const zip = await openPromise(file, { decodeStrings: false });
  for await (const entry of zip.eachEntry()) {
    const path = entry.fileNameRaw.toString();
    const mode = entry.versionMadeBy >>> 8 === madeByUnix ? entry.externalFileAttributes >>> 16 : 0;
    const isLink = mode >>> 12 === linkType;
    const isDirectory = path.endsWith('/') || mode >>> 12 === directoryType;
    const body = async function* (): AsyncGenerator<Buffer> {
      if (entry.isEncrypted()) throw new ArchiveError(`${path} is encrypted`);
      yield* await zip.openReadStreamPromise(entry);
    };
    const tooLong = (): Error => new ArchiveError(`the link target of ${path} exceeds ${maxNameBytes} bytes`);
    yield {
      path,
      type: isLink ? 'symlink' : isDirectory ? 'directory' : 'file',
      mode: mode & 0o777 || 0o644,
      size: entry.uncompressedSize,
      linkPath: isLink ? (await readBounded(body(), maxNameBytes, tooLong)).toString() : '',
      body,
    };
  }
}
