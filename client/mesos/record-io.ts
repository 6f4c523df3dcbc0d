/**
 * RecordIO, the framing of Mesos event streams. Each record is preceded by its byte length in decimal and a
 * line feed.
 */

/** The maximum record size. Real messages are far smaller, so a larger length indicates a corrupt stream. */
const maxRecordBytes = 64 * 1024 * 1024;
const maxDigits = String(maxRecordBytes).length;
const lineFeed = 0x0a;

export function encodeRecord(record: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${record.length}\n`), record]);
}

/** An incremental RecordIO parser that buffers chunks and returns the complete records. */
export class RecordReader {
  #rest: Buffer = Buffer.alloc(0);

  /**
   * Adds `chunk` to the buffered data and returns all records that are now complete. Throws if the data is
   * not valid RecordIO. The reader cannot be used after such an error.
   */
  read(chunk: Buffer): Buffer[] {
    const bytes = this.#rest.length > 0 ? Buffer.concat([this.#rest, chunk]) : chunk;
    const records: Buffer[] = [];
    let at = 0;
    for (;;) {
      const end = bytes.indexOf(lineFeed, at);
      if (end < 0 ? bytes.length - at > maxDigits : end - at > maxDigits) throw notRecordIo();
      if (end < 0) break;
      const length = lengthOf(bytes.toString('latin1', at, end));
      if (end + 1 + length > bytes.length) break;
      records.push(bytes.subarray(end + 1, end + 1 + length));
      at = end + 1 + length;
    }
    this.#rest = bytes.subarray(at);
    return records;
  }
}

function lengthOf(digits: string): number {
  const length = /^\d+$/.test(digits) ? Number(digits) : Number.NaN;
  if (length <= maxRecordBytes) return length;
  throw notRecordIo();
}

function notRecordIo(): Error {
  return new Error('invalid RecordIO: a record must begin with its length and a line feed');
}
