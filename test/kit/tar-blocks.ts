/** Builds tar archives block by block, including malformed ones that a tar library would not write. */

export interface TarHeader {
  /** The entry's path. Both this and `linkPath` are limited to 100 bytes. */
  path: string;
  /** `0` file, `1` hard link, `2` symbolic link, `3` and `4` devices, `5` directory, `x` and `g` pax records. */
  type: string;
  mode: number;
  size: number;
  mtime: number;
  linkPath: string;
}

const blockBytes = 512;

export function encodeHeader({ path, type, mode, size, mtime, linkPath }: TarHeader): Buffer {
  if (Math.max(Buffer.byteLength(path), Buffer.byteLength(linkPath)) > 100)
    throw new Error(`a name of ${path} does not fit in a tar header`);
  const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, '0');
  const block = Buffer.alloc(blockBytes);
  block.write(path, 0);
  block.write(
    `${octal(mode, 7)}\0${octal(0, 7)}\0${octal(0, 7)}\0${octal(size, 11)}\0${octal(mtime, 11)}`,
    100,
  );
  // The checksum field counts as spaces.
  block.write(`${' '.repeat(8)}${type}${linkPath}`, 148);
  block.write('ustar\u000000', 257);
  const checksum = block.reduce((sum, byte) => sum + byte, 0);
  block.write(`${octal(checksum, 6)}\0`, 148);
  return block;
}

/** Pads to whole blocks. */
export function padded(body: Buffer): Buffer {
  return Buffer.concat([body], Math.ceil(body.length / blockBytes) * blockBytes);
}
