/**
 * Decodes text files in the encodings that editors and shells commonly write: UTF-8, and PowerShell's UTF-16.
 */
import { isUtf8 } from 'node:buffer';

/**
 * Decodes a file's bytes and strips the byte order mark. Throws if the bytes are not valid in the detected
 * encoding. For UTF-8, the error includes the number of the first invalid line.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const where = encoding === 'utf-8' ? ` (line ${firstWrongLine(bytes)})` : '';
    throw new Error(`is not ${encoding.toUpperCase()} text${where}: save it as UTF-8`);
  }
}

/** Like `decodeText`, but never throws, and takes bytes for UTF-16 only after a byte order mark. */
export function decodeLeniently(bytes: Uint8Array): string {
  const hasMark = bytes.subarray(0, 2).every((byte) => byte >= 0xfe);
  return new TextDecoder(hasMark ? encodingOf(bytes) : 'utf-8').decode(bytes);
}

/**
 * Detects the encoding from the byte order mark. If there is no mark, assumes that the first character is
 * ASCII. A zero in one of the first two bytes then indicates UTF-16.
 */
function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || (first && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second)) return 'utf-16be';
  return 'utf-8';
}

function firstWrongLine(bytes: Uint8Array): number {
  let line = 1;
  for (let start = 0; start < bytes.length; line++) {
    const feed = bytes.indexOf(0x0a, start);
    const end = feed < 0 ? bytes.length : feed;
    if (!isUtf8(bytes.subarray(start, end))) break;
    start = end + 1;
  }
  return line;
}
