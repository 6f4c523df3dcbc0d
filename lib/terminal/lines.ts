/**
 * Splits a byte stream into lines of text without line feeds. The last line need not end with one. To bound
 * memory, a line longer than 64 million characters is yielded in pieces.
 */
const maxLineCharacters = 64 * 1024 ** 2;

export async function* lines(stream: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  // A long line arrives in many chunks. Collect its pieces in an array, and join them only once, when the
  // line is complete.
  let pieces: string[] = [];
  let characters = 0;
  const takeLine = (end: string): string => {
    const line = pieces.join('') + end;
    pieces = [];
    characters = 0;
    return line;
  };
  for await (const chunk of stream) {
    const [first = '', ...others] = decoder.decode(chunk, { stream: true }).split('\n');
    const last = others.pop();
    if (last !== undefined) yield takeLine(first);
    yield* others;
    pieces.push(last ?? first);
    characters += pieces.at(-1)?.length ?? 0;
    if (characters >= maxLineCharacters) yield takeLine('');
  }
  const rest = takeLine(decoder.decode());
  if (rest !== '') yield rest;
}
