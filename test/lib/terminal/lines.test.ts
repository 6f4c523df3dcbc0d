import { expect, it } from 'vitest';
import { lines } from '../../../lib/terminal/lines.ts';

async function linesOf(...chunks: (string | Buffer)[]): Promise<string[]> {
  const found: string[] = [];
  const bytes = async function* (): AsyncGenerator<Buffer> {
    for (const chunk of chunks) yield Buffer.from(chunk);
  };
  for await (const line of lines(bytes())) found.push(line);
  return found;
}

it('lines are the same wherever the input is split into chunks, even inside a character', async () => {
  const text = Buffer.from('one\n\ntwo €\nthree');
  for (let cut = 0; cut <= text.length; cut++)
    expect(await linesOf(text.subarray(0, cut), text.subarray(cut))).toEqual(['one', '', 'two €', 'three']);
});

it('a 50 MB line is returned as a single line', async () => {
  const piece = 'x'.repeat(64 * 1024);
  const found = await linesOf('before\n', ...Array.from({ length: 800 }, () => piece), '\nafter\n');
  expect(found.map(({ length }) => length)).toEqual([6, 800 * piece.length, 5]);
});
