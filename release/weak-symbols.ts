/**
 * Marks functions that a program imports as optional, so that it also starts with a library that lacks them. The
 * program is a 64-bit little-endian ELF file.
 */

const [sectionHeaderBytes, symbolBytes] = [64, 24];
const dynamicSymbolsType = 11;
const weakFunction = 0x22;

/** Changes `program` in place. Throws if the program does not import one of the functions. */
export function weakenSymbols(program: Buffer, names: readonly string[]): void {
  const number = (at: number): number => Number(program.readBigUInt64LE(at));
  const sections = Array.from({ length: program.readUInt16LE(0x3c) }, (_, index) => {
    const at = number(0x28) + index * sectionHeaderBytes;
    return {
      type: program.readUInt32LE(at + 4),
      start: number(at + 24),
      size: number(at + 32),
      link: program.readUInt32LE(at + 40),
    };
  });
  const symbols = sections.find(({ type }) => type === dynamicSymbolsType);
  const places = new Map<string, number>();
  for (let at = symbols?.start ?? 0; symbols && at < symbols.start + symbols.size; at += symbolBytes) {
    const text = sections[symbols.link]!.start + program.readUInt32LE(at);
    places.set(program.toString('latin1', text, program.indexOf(0, text)), at);
  }
  for (const name of names) {
    const at = places.get(name);
    if (at === undefined)
      throw new Error(`the program does not import ${name}; remove it from release/engines.ts`);
    program[at + 4] = weakFunction;
  }
}
