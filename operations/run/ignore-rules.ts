/** Matches paths against the patterns of .gitignore files, as gitignore(5) describes them. Pure functions. */
import ignore, { type Ignore } from 'ignore';
import { ignoresCase } from '../../lib/platform.ts';

/** The patterns of one file. */
export interface IgnoreRules {
  /** The absolute path of the directory that the patterns are relative to, with a trailing slash. */
  base: string;
  /** Tests a path that is relative to `base`. The path of a directory ends with a slash. */
  test: Ignore['test'];
}

/** Where the file system ignores case, git does too. A file that git ignores must not be uploaded. */
const options = { ignorecase: ignoresCase, allowRelativePaths: true };

export function parseIgnoreRules(text: string, { base, file }: { base: string; file: string }): IgnoreRules {
  const lines = text.normalize().split(/\r\n?|\n/);
  const patterns = ignore(options).add(lines.map((pattern, at) => ({ pattern, mark: `${file}:${at + 1}` })));
  // The `ignore` package excludes every path below an excluded directory, but another ignore file may have included
  // that directory again. So each matcher ends with patterns that include all parents: `!/*/`, `!/*/*/` and so on.
  const byDepth = [patterns];
  const matcherAt = (depth: number): Ignore =>
    (byDepth[depth] ??= ignore(options).add([matcherAt(depth - 1), `!/${'*/'.repeat(depth)}`]));
  return { base, test: (path) => matcherAt(path.slice(0, -1).split('/').length - 1).test(path) };
}

/** Returns the file and line of the pattern that excludes an absolute path, if any. The last match decides. */
export function excludingLine(
  files: readonly IgnoreRules[],
  path: string,
  isDirectory: boolean,
): string | undefined {
  for (const { base, test } of files.toReversed()) {
    const { ignored, unignored, rule } = test(path.slice(base.length).normalize() + (isDirectory ? '/' : ''));
    if (ignored || unignored) return ignored ? rule?.mark : undefined;
  }
  return undefined;
}
