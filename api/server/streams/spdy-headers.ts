/**
 * Decodes SPDY/3 header blocks. Each direction of a connection has one compression context that persists
 * across blocks.
 *
 * An uncompressed block starts with the number of headers. Each header follows as: name length, name, value
 * length, value. The number of headers and the lengths are 32-bit integers.
 */
import { constants } from 'node:zlib';
import { decompressSync } from '../../../lib/bounded-decompression.ts';
import { spdyProtocolError } from '../../meta/streams/spdy-frames.ts';
import { spdyDictionary } from './spdy-dictionary.ts';

const maxHeaders = 100;
/** The maximum decompressed size of a header block, which guards against compression bombs. */
const maxBlockBytes = 64 * 1024;

/**
 * The size of the deflate window. Compressed data can refer to earlier output that is at most this many bytes
 * back.
 */
const windowBytes = 32 * 1024;
const zlibMethod = 8;
const zlibFlagDictionary = 0x20;

/**
 * Decompresses the SPDY header blocks of one connection, which must be read in order. The sender flushes its
 * compressor after each block. Each block can therefore be inflated with a separate zlib call, which uses the
 * output of the earlier blocks as its dictionary.
 */
export class HeaderReader {
  #history: Buffer | undefined;

  /**
   * Decodes a header block, and returns the headers with lowercase names. Throws ApiError BadRequest if the
   * block is invalid. The reader must not be used again after an error.
   */
  read(block: Buffer): Map<string, string> {
    const begin = this.#history === undefined ? zlibHeaderBytes(block) : 0;
    const dictionary = this.#history ?? spdyDictionary;
    const unpacked = unpack(block.subarray(begin), dictionary);
    this.#history = Buffer.concat([dictionary, unpacked]).subarray(-windowBytes);
    return decodeHeaders(unpacked);
  }
}

/**
 * Returns the length of the zlib header (RFC 1950) before the first block: two bytes, plus four for an
 * optional dictionary checksum.
 */
function zlibHeaderBytes(block: Buffer): number {
  if (block.length < 2 || (block[0]! & 0x0f) !== zlibMethod)
    throw spdyProtocolError('its headers are not zlib-compressed');
  return (block[1]! & zlibFlagDictionary) === 0 ? 2 : 6;
}

function unpack(block: Buffer, dictionary: Buffer): Buffer {
  try {
    const limits = { maxBytes: maxBlockBytes, finishFlush: constants.Z_SYNC_FLUSH };
    return decompressSync('inflateRaw', block, { dictionary, ...limits });
  } catch {
    throw spdyProtocolError(
      `a header block cannot be decompressed, or is larger than ${maxBlockBytes} bytes`,
    );
  }
}

function decodeHeaders(block: Buffer): Map<string, string> {
  let at = 0;
  const number = (): number => {
    if (at + 4 > block.length) throw spdyProtocolError('its headers are truncated');
    at += 4;
    return block.readUInt32BE(at - 4);
  };
  const text = (): string => {
    const length = number();
    if (at + length > block.length) throw spdyProtocolError('its headers are truncated');
    at += length;
    return block.toString('latin1', at - length, at);
  };
  const count = number();
  if (count > maxHeaders) throw spdyProtocolError(`it has ${count} headers`);
  const headers = new Map<string, string>();
  for (let index = 0; index < count; index++) headers.set(text().toLowerCase(), text());
  return headers;
}
