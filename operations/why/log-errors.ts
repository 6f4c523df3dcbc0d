/** Finds the errors in a program's log, whatever its language and format. Pure functions. */

const strongError = /error|fatal|panic|exception/i;
const weakError =
  /\b(err|fail(s|ed|ure)?|cannot|can't|could not|unable|denied|invalid|bad|corrupt(ed|ion)?|not (allowed|found|exist))\b/i;
const lookupError =
  /ENOTFOUND|EAI_AGAIN|NXDOMAIN|getaddrinfo|no such host|bad address|unknown ?host|resolve|translate host|service not known|name resolution/i;
const connectError =
  /ECONN|ETIMEDOUT|UNREACH|time[d ]{0,2}out|deadline exceeded|no route|(?<!many )connect(ion|ing)?\b|socket|broken pipe/i;

const warningLevel = /^.{0,60}\bwarn(ing)?\b/i;

const maxErrors = 5;
const excerptLines = 15;
const finalLines = 3;
const phraseWords = 4;

/** An indented line continues the line before it, as in a stack trace. */
export const isHead = (line: string): boolean => /^[^\s}\]]/.test(line);
export const isError = (line: string): boolean =>
  [strongError, weakError, lookupError, /refused|timed out|ECONN|unreachable/i].some((words) =>
    words.test(line),
  );

export const isSuccessfulRequest = (line: string): boolean =>
  /\b(GET|POST|PUT|PATCH|DELETE|HEAD) \S+( HTTP\S+)? [23]\d\d\b/.test(line);

export const isLookupError = (text: string): boolean => lookupError.test(text);
export const isNetworkError = (text: string): boolean => lookupError.test(text) || connectError.test(text);

/** Reports whether a line says that the program may not listen on a port, as opposed to a Unix socket. */
export function isDeniedPort(line: string): boolean {
  return (
    /\b(bind|listen)\b/i.test(line) &&
    /permission denied|EACCES/i.test(line) &&
    !/unix|\.sock\b|mount/i.test(line)
  );
}

/** Returns the last few errors, newest first, each with its continuation lines but without stack frames. */
export function errorsIn(log: readonly string[]): string[] {
  const records: string[][] = [];
  for (const line of log) {
    if (isHead(line) || records.length === 0) records.push([line]);
    else if (!/^\s+(at|File|from) /.test(line)) records.at(-1)!.push(line);
  }
  return records
    .filter(([head = '']) => isError(head))
    .slice(-maxErrors)
    .reverse()
    .map((lines) => lines.join('\n').slice(0, 2000));
}

/** Returns the line that best says what went wrong. A stack trace or a version banner often follows it. */
export function tellingLine(log: readonly string[]): string | undefined {
  const errors = log.filter((line) => isHead(line) && isError(line)).slice(-maxErrors);
  const serious = errors.filter((line) => !warningLevel.test(line));
  const candidates = serious.length > 0 ? serious : errors;
  return candidates.findLast((line) => strongError.test(line)) ?? candidates.at(-1) ?? log.at(-1);
}

/** Returns the end of the log, after the part with the telling line if that is earlier. Repeated lines appear once. */
export function excerptOf(log: readonly string[]): string[] {
  const lines = log.filter((line, at) => !isHead(line) || !log.includes(line, at + 1));
  const telling = lines.lastIndexOf(tellingLine(log) ?? '');
  const start = Math.max(0, Math.min(telling - 2, lines.length - excerptLines));
  if (start + excerptLines >= lines.length) return lines.slice(start);
  return [...lines.slice(start, start + excerptLines - finalLines - 1), '…', ...lines.slice(-finalLines)];
}

/** Returns whether the text has `term` as a whole word, name or address, in any case. */
export function mentions(text: string, term: string): boolean {
  return new RegExp(`(?<![\\w-])${term.replace(/\W/g, '\\$&')}(?![\\w-])`, 'i').test(text);
}

/** Returns whether two errors share a phrase, as when a client quotes its server. */
export function sharePhrase(one: string, other: string): boolean {
  const wordsOf = (text: string): string[] => text.toLowerCase().match(/[a-z_]{2,}/g) ?? [];
  const [words, text] = [wordsOf(one), wordsOf(other).join(' ')];
  return words
    .slice(phraseWords - 1)
    .some((_, at) => text.includes(words.slice(at, at + phraseWords).join(' ')));
}
