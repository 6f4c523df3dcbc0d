/**
 * Plans as the proxies' script reads them (plan-script.ts): words parted by `|`, of a letter and its values parted by `:`. What
 * stands before the first share is for all, what stands after one is for that alone. Pure.
 *
 * Invariant: every value is written in letters, digits, `-._~` and percent signs, so that none is taken for anything else, by the
 * script, in a map, or on the socket.
 */
import type { Changes, Header, HeaderChanges, NewPath, Plan, Redirect, Sharing } from '../plans.ts';

/** `nameOf`: under which name the running process knows a backend. */
export function planText(plan: Plan, nameOf: (backend: string) => string = (name) => name): string {
  const { when = {}, otherwise, rule, otherRule, redirect, sharing, copies = [], timeoutMs, shares } = plan;
  return [
    ...(when.method === undefined ? [] : [word('m', when.method)]),
    ...pairs('h', when.headers),
    ...pairs('q', when.query),
    ...(otherwise === undefined ? [] : [word('o', targetText(nameOf(otherwise), otherRule))]),
    ...(rule === undefined ? [] : [word('n', rule)]),
    ...(timeoutMs === undefined ? [] : [word('t', String(timeoutMs))]),
    ...(sharing ? [sharingWord(sharing)] : []),
    ...copies.map(({ share, servers }) => word('M', String(share), ...servers)),
    ...changeWords(plan),
    ...redirectWords(redirect),
    ...shares.flatMap((share) => [
      word('b', String(share.weight), nameOf(share.backend)),
      ...changeWords(share),
      ...redirectWords(share.redirect),
    ]),
  ].join('|');
}

/** Who gets a request, as maps and plans say it: behind a backend stands the rule that leads there. */
export const targetText = (target: string, rule: string | undefined): string =>
  rule === undefined ? target : `${target}|${rule}`;

function changeWords({ request, answer, host, path }: Changes): string[] {
  return [
    ...headerWords('S', 'A', 'R', request),
    ...headerWords('s', 'a', 'r', answer),
    ...(host === undefined ? [] : [word('H', host)]),
    ...(path === undefined ? [] : [word('P', ...pathValues(path))]),
  ];
}

function headerWords(set: string, add: string, remove: string, changes: HeaderChanges = {}): string[] {
  return [
    ...pairs(set, changes.set),
    ...pairs(add, changes.add),
    ...(changes.remove ?? []).map((name) => word(remove, name)),
  ];
}

function redirectWords(redirect: Redirect | undefined): string[] {
  if (!redirect) return [];
  const { status, scheme, host = '', port = '', path } = redirect;
  return [word('L', String(status), scheme, host, String(port), ...(path ? pathValues(path) : []))];
}

function sharingWord({ origins, methods, headers, exposed, hasCredentials, maxAgeSeconds }: Sharing): string {
  const lists = [methods, headers, exposed].map((names) => names.join(', '));
  return word('C', String(maxAgeSeconds), hasCredentials ? 'true' : '', ...lists, ...origins);
}

const pathValues = ({ path, instead }: NewPath): string[] => [
  path,
  ...(instead === undefined ? [] : [instead]),
];

const pairs = (letter: string, headers: readonly Header[] = []): string[] =>
  headers.map(([name, value]) => word(letter, name, value));

function word(letter: string, ...values: string[]): string {
  return [letter, ...values.map(encoded)].join(':');
}

/** Also what encodeURIComponent leaves as it is: `!'()*`. */
function encoded(value: string): string {
  return [...Buffer.from(value)]
    .map((byte) => {
      const character = String.fromCharCode(byte);
      return /[\w.~-]/.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
    })
    .join('');
}
