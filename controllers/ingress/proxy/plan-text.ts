/**
 * Serializes plans for the proxy's Lua script (plan-script.ts). Fields are separated by `|`, and each field
 * is a letter followed by `:`-separated values. Fields before the first backend apply to all backends; fields
 * after a backend apply only to that backend. Pure functions.
 *
 * Invariant: values contain only letters, digits, `-._~` and percent escapes, so they cannot be
 * misinterpreted by the script, in a map file or on the control socket.
 */
import type { Changes, Header, HeaderChanges, NewPath, Plan, Redirect, Sharing } from '../plans.ts';

/** Serializes a plan. `nameOf` maps a backend to its name in the running HAProxy process. */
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

/**
 * Formats a target for maps and plans: the backend name, followed by `|` and the name of the rule that routes
 * to it.
 */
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

/** Percent-encodes a value, including the characters `!'()*` that encodeURIComponent leaves unchanged. */
function encoded(value: string): string {
  return [...Buffer.from(value)]
    .map((byte) => {
      const character = String.fromCharCode(byte);
      return /[\w.~-]/.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
    })
    .join('');
}
