import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { Lexer } from 'yaml';
import { decompress, decompressSync, gunzipStream } from '../../lib/bounded-decompression.ts';
import { InputBudget, InputLimitError } from '../../lib/bounded-reader.ts';
import { readAll } from '../../lib/read-all.ts';

test.for<[string, (input: Buffer, options: { maxBytes: number }) => Promise<Buffer>]>([
  ['at once', async (input, options) => decompressSync('gunzip', input, options)],
  ['in the background', (input, options) => decompress('gunzip', input, options)],
  ['of a stream', (input, options) => readAll(gunzipStream([input], options))],
])('decompression %s stops at the limit, and reports damage', async ([, read]) => {
  const packed = gzipSync(Buffer.alloc(100_000));
  expect((await read(packed, { maxBytes: 100_000 })).length).toBe(100_000);
  await expect(read(packed, { maxBytes: 99_999 })).rejects.toThrow(InputLimitError);
  await expect(read(packed.subarray(0, 50), { maxBytes: 100_000 })).rejects.toThrow('unexpected end');
});

test.for([
  ['YAML tokens', '- a\n'.repeat(50_000)],
  ['5000 aliases', `[&a 1${',*a'.repeat(5000)}]`],
  ['nested deeper', `${'- '.repeat(65)}a`],
])('YAML is refused before it is parsed: %s', ([problem, text]) => {
  expect(() => new InputBudget().countYaml(new Lexer().lex(text!))).toThrow(problem);
});
