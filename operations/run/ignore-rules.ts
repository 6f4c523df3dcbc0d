/** Matches paths against the patterns of .gitignore files, as gitignore(5) describes them. Pure functions. */

export interface IgnoreRule {
  /** The absolute path of the directory that the pattern is relative to, with a trailing slash. */
  base: string;
  pattern: RegExp;
  isNegated: boolean;
  onlyDirectories: boolean;
  /** The file and line of the pattern, for messages. */
  source: string;
}

export function parseIgnoreRules(text: string, { base, file }: { base: string; file: string }): IgnoreRule[] {
  return text.split(/\r\n?|\n/).flatMap((line, at) => {
    const written = line.replace(/(?<!\\) +$/, '');
    if (written === '' || written.startsWith('#')) return [];
    const isNegated = written.startsWith('!');
    const glob = written.slice(isNegated ? 1 : 0).replace(/\/$/, '');
    const pattern = patternOf(glob);
    const source = `${file}:${at + 1}`;
    return pattern ? [{ base, pattern, isNegated, onlyDirectories: written.endsWith('/'), source }] : [];
  });
}

/** Returns the rule that excludes an absolute path, if any. The last rule that matches decides. */
export function excludingRule(
  rules: readonly IgnoreRule[],
  path: string,
  isDirectory: boolean,
): IgnoreRule | undefined {
  const rule = rules.findLast(
    ({ base, pattern, onlyDirectories }) =>
      (isDirectory || !onlyDirectories) && pattern.test(path.slice(base.length).normalize()),
  );
  return rule?.isNegated ? undefined : rule;
}

const globPart = /(?<=^|\/)\*\*(?:\/|$)|\*+|\?|\\.|\[[!^]?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|./gsu;
const characterClasses: Record<string, string> = {
  alnum: 'a-zA-Z0-9',
  alpha: 'a-zA-Z',
  digit: '0-9',
  lower: 'a-z',
  space: '\\s',
  upper: 'A-Z',
  xdigit: '0-9a-fA-F',
};

/** Returns undefined for an invalid pattern, which matches nothing in git either. */
function patternOf(glob: string): RegExp | undefined {
  const start = glob.includes('/') ? '^' : '(?:^|/)';
  const body = glob.normalize().replace(/^\//, '').replace(globPart, translated);
  try {
    return new RegExp(`${start}${body}$`, 'su');
  } catch {
    return undefined;
  }
}

function translated(part: string, at: number, glob: string): string {
  if (part === '**' && at + 2 === glob.length && glob[at - 1] === '/') return '.+';
  if (part === '**/') return '(?:.*/)?';
  if (part === '?') return '[^/]';
  if (part.startsWith('*')) return '[^/]*';
  if (part.startsWith('[') && part.length > 1) return `(?!/)[${classBody(part.slice(1, -1))}]`;
  return literal(part.replace(/^\\(?=.)/su, ''));
}

function classBody(text: string): string {
  const members = text
    .replace(/^[!^]/, '')
    .replace(/\[:(\w+):\]|\\(.)|[^-]/gsu, (part, name?: string, escaped?: string) =>
      name === undefined ? literal(escaped ?? part) : (characterClasses[name] ?? ''),
    );
  return /^[!^]/.test(text) ? `^${members}` : members;
}

function literal(character: string): string {
  return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
}
