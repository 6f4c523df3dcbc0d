import { expect, it } from 'vitest';
import { listContext } from '../../../operations/build/context-files.ts';
import { parseDockerignore } from '../../../operations/build/dockerignore.ts';
import { directoryWith } from '../compose/projects.ts';

const all = ['a.md', 'b(1).js', 'src/a.md', 'src/lib/c.js'];

async function kept(patterns: string, sources = ['.']): Promise<string[]> {
  const context = directoryWith(Object.fromEntries(all.map((path) => [path, ''])));
  const { signal } = new AbortController();
  const files = await listContext({
    context,
    rules: parseDockerignore(patterns, 'ignore'),
    sources,
    cacheDirectory: '',
    signal,
  });
  return files
    .filter(({ type }) => type === 'file')
    .map(({ path }) => path)
    .sort();
}

it.each([
  ['*.md', ['b(1).js', 'src/a.md', 'src/lib/c.js']],
  ['**/*.md', ['b(1).js', 'src/lib/c.js']],
  ['**.md', ['b(1).js', 'src/lib/c.js']],
  ['  /src/./lib/  \n#a.md\n?(1).js', ['a.md', 'src/a.md']],
  ['[^a]*', ['a.md']],
  ['src/**', ['a.md', 'b(1).js']],
  ['*\n!src/**/*.js', ['src/lib/c.js']],
  ['*\n!**/a.md\nsrc', ['a.md']],
  ['!a.md\n*', []],
  ['.', all],
])('the ignore file %j keeps %j', async (patterns, expected) => {
  expect(await kept(patterns)).toEqual(expected);
});

it('only the paths that the Dockerfile reads are listed', async () => {
  expect(await kept('', ['*.js', 's?c/lib'])).toEqual(['b(1).js', 'src/lib/c.js']);
});

it.each(['!', 'a[', 'a\\'])('the pattern %s is refused with its line', async (pattern) => {
  await expect(kept(`a\n${pattern}`)).rejects.toThrow('ignore:2: invalid pattern');
});
