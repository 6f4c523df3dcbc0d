/** Bytes of a text file to text, in the encodings that people's editors and shells write: UTF-8, and UTF-16 of PowerShell. */
import { isUtf8 } from 'node:buffer';

/** Without its byte order mark. Throws an Error that says where the text is none. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const where = encoding === 'utf-8' ? ` (line ${firstWrongLine(bytes)})` : '';
    throw new Error(`is not ${encoding.toUpperCase()} text${where}: save it as UTF-8`);
  }
}

/** By its mark; without one, the first character of a text that we read is ASCII, of which UTF-16 makes two bytes. */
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
