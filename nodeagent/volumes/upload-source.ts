/**
 * Downloads the archives of `upload` volumes from the API server. The tasks of one job share a download,
 * because the node keeps the most recent archives in memory for a short time.
 */
import { Upload } from '../../api/kinds/resources.ts';
import { maxUploadBytes } from '../../api/kinds/tasks/upload-volume.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';

const keepMs = 120_000;
const maxKept = 2;
/** Files that do not compress make an archive somewhat larger than their contents. */
const maxArchiveBytes = maxUploadBytes * 1.25;

export class UploadSource {
  readonly #client: Pick<Client, 'get'>;
  readonly #clock: Clock;
  readonly #downloads = new InFlightLimit(2);
  /** The archives by the UID of their Upload, with the least recently used first. */
  readonly #kept = new Map<string, { archive: Promise<Buffer[]>; expiry: Timer }>();

  constructor(client: Pick<Client, 'get'>, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Returns the tar.gz archive in pieces. Throws ApiError NotFound if the Upload or a part is missing. */
  async read(key: ObjectKey): Promise<Buffer[]> {
    const { metadata, data = '', parts } = await this.#client.get(Upload, key);
    if (!parts?.length) return [Buffer.from(data, 'base64')];
    const { uid = '' } = metadata;
    const archive = this.#kept.get(uid)?.archive ?? this.#downloads.run(() => this.#download(key, parts));
    this.#forget(uid);
    this.#kept.set(uid, { archive, expiry: this.#clock.after(keepMs, () => this.#forget(uid)) });
    for (const oldest of [...this.#kept.keys()].slice(0, -maxKept)) this.#forget(oldest);
    archive.catch(() => this.#forget(uid));
    return archive;
  }

  #forget(uid: string): void {
    this.#kept.get(uid)?.expiry.cancel();
    this.#kept.delete(uid);
  }

  async #download({ namespace }: ObjectKey, parts: readonly string[]): Promise<Buffer[]> {
    const pieces: Buffer[] = [];
    let bytes = 0;
    for (const name of parts) {
      const { data } = await this.#client.get(Upload, { namespace, name });
      if (!data) throw new Error(`its part ${JSON.stringify(name)} has no data`);
      const piece = Buffer.from(data, 'base64');
      bytes += piece.length;
      if (bytes > maxArchiveBytes) throw new Error(`the archive is larger than ${maxArchiveBytes} bytes`);
      pieces.push(piece);
    }
    return pieces;
  }
}
