/** Reads and changes 64-bit little-endian ELF files. */

const [sectionHeaderBytes, symbolBytes] = [64, 24];
const sectionTypes = { empty: 8, dynamicSymbols: 11, neededVersions: 0x6ffffffe };
const weakFunction = 0x22;

interface Section {
  start: number;
  size: number;
  /** Returns a string of the section's string table. */
  textAt(offset: number): string;
}

export const isElf64 = (file: Buffer): boolean => file.toString('latin1', 0, 6) === '\x7fELF\x02\x01';

const numberAt = (file: Buffer, at: number): number => Number(file.readBigUInt64LE(at));

/** Returns the offsets of the section headers. */
function sectionHeaders(file: Buffer): number[] {
  const length = file.readUInt16LE(0x3c);
  if (length === 0) throw new Error('the ELF file has no section headers');
  return Array.from({ length }, (_, index) => numberAt(file, 0x28) + index * sectionHeaderBytes);
}

/** Describes the section whose header is at `header`, and whose strings are in the section with the header `table`. */
function sectionAt(file: Buffer, header: number, table: number): Section {
  const strings = numberAt(file, table + 24);
  return {
    start: numberAt(file, header + 24),
    size: numberAt(file, header + 32),
    textAt: (offset) => file.toString('latin1', strings + offset, file.indexOf(0, strings + offset)),
  };
}

function findSection(file: Buffer, type: number): Section | undefined {
  const headers = sectionHeaders(file);
  const header = headers.find((at) => file.readUInt32LE(at + 4) === type);
  return header === undefined ? undefined : sectionAt(file, header, headers[file.readUInt32LE(header + 40)]!);
}

/**
 * Overwrites the debugging information with zeros, which take no space in a compressed archive. Unlike `strip`, this
 * moves no other byte, and also works for Go programs whose first section header conda's patchelf has overwritten.
 */
export function eraseDebugSections(file: Buffer): void {
  const headers = sectionHeaders(file);
  for (const header of headers.slice(1)) {
    const { start, size, textAt } = sectionAt(file, header, headers[file.readUInt16LE(0x3e)]!);
    const isLoaded = numberAt(file, header + 16) !== 0;
    if (isLoaded || !textAt(file.readUInt32LE(header)).startsWith('.debug_')) continue;
    file.fill(0, start, start + size).writeUInt32LE(sectionTypes.empty, header + 4);
    file.writeBigUInt64LE(0n, header + 8); // the flags, which may declare the contents as compressed
  }
}

/** Returns the symbol versions, such as `GLIBC_2.34`, without which the dynamic loader refuses the file. */
export function neededVersions(file: Buffer): string[] {
  const section = findSection(file, sectionTypes.neededVersions);
  if (!section) return [];
  // The libraries form a linked list, and so do the versions of each library.
  const listFrom = (at: number): number[] => {
    const distance = file.readUInt32LE(at + 12);
    return distance === 0 ? [at] : [at, ...listFrom(at + distance)];
  };
  return listFrom(section.start)
    .flatMap((library) => listFrom(library + file.readUInt32LE(library + 8)))
    .map((version) => section.textAt(file.readUInt32LE(version + 8)));
}

/**
 * Marks imported functions as optional, so that the program also starts with a library that lacks them. Changes
 * `program` in place. Throws if the program does not import one of the functions.
 */
export function weakenSymbols(program: Buffer, names: readonly string[]): void {
  const symbols = findSection(program, sectionTypes.dynamicSymbols);
  const places = new Map<string, number>();
  for (let at = symbols?.start ?? 0; symbols && at < symbols.start + symbols.size; at += symbolBytes)
    places.set(symbols.textAt(program.readUInt32LE(at)), at);
  for (const name of names) {
    const at = places.get(name);
    if (at === undefined)
      throw new Error(`the program does not import ${name}; remove it from release/engines.ts`);
    program[at + 4] = weakFunction;
  }
}
