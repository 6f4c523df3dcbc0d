/**
 * Parses the values of ingress-nginx annotations. Each format accepts only what the proxy can use as it is,
 * for example no line break in text that becomes a header. Pure functions.
 */
import { type AddressRange, familyOf, networkOf, rangeOfAddress } from '../../../../lib/ip-address.ts';
import { dnsSubdomainError } from '../../../meta/names.ts';

export interface ValueFormat<T> {
  /** Describes the valid values, to follow the word "expected" in a message. */
  expected: string;
  /** Returns undefined if the text is invalid. */
  parse(text: string): T | undefined;
}

/** The maximum length of a URL or other text. All settings of an Ingress must fit in one HAProxy map entry. */
const maxTextLength = 1_000;
const maxRanges = 2_000;

export const boolean: ValueFormat<boolean> = {
  expected: 'true or false',
  parse: (text) => (/^(?:1|t|true)$/i.test(text) ? true : /^(?:0|f|false)$/i.test(text) ? false : undefined),
};

export function oneOf<const T extends string>(...values: T[]): ValueFormat<T> {
  return {
    expected: values.join(', ').replace(/, (?=[^,]*$)/, ' or '),
    parse: (text) => values.find((value) => value.toLowerCase() === text.toLowerCase()),
  };
}

export function integer(min: number, max: number): ValueFormat<number> {
  return {
    expected: `an integer from ${min} to ${max}`,
    parse: (text) => (/^\d+$/.test(text) && +text >= min && +text <= max ? +text : undefined),
  };
}

/** The longest timeout that HAProxy can represent, about 24 days. */
const maxTimeoutSeconds = 2_000_000;

/** A timeout in seconds, which is returned in milliseconds. */
export const timeout: ValueFormat<number> = {
  expected: 'a positive number of seconds, such as 300',
  parse: (text) =>
    /^[1-9]\d*s?$/.test(text) ? Math.min(Number.parseInt(text, 10), maxTimeoutSeconds) * 1000 : undefined,
};

/** A size in the notation of nginx, which is returned in bytes. */
export const size: ValueFormat<number> = {
  expected: 'a size such as 512k, 8m or 1g',
  parse(text) {
    const [, digits, unit = ''] = /^(\d{1,15})([bkmg]?)$/i.exec(text) ?? [];
    if (digits === undefined) return undefined;
    return Math.min(+digits * 1024 ** 'bkmg'.indexOf(unit.toLowerCase()), Number.MAX_SAFE_INTEGER);
  },
};

export const itemsOf = (text: string): string[] =>
  text
    .split(',')
    .map((item) => item.trim())
    .filter(Boolean);

export const addressRanges: ValueFormat<AddressRange[]> = {
  expected: `1 to ${maxRanges} IP addresses or CIDRs, separated by commas`,
  parse(text) {
    const items = itemsOf(text);
    if (items.length === 0 || items.length > maxRanges) return undefined;
    const ranges = items.flatMap((item) => networkOf(item) ?? rangeOfAddress(item) ?? []);
    return ranges.length === items.length ? ranges : undefined;
  },
};

export function matching(pattern: RegExp, expected: string): ValueFormat<string> {
  return {
    expected,
    parse: (text) => (text.length <= maxTextLength && pattern.test(text) ? text : undefined),
  };
}

export function listOf(pattern: RegExp, expected: string): ValueFormat<string[]> {
  return {
    expected: `${expected}, separated by commas`,
    parse(text) {
      const items = itemsOf(text);
      return items.join().length <= maxTextLength && items.every((item) => pattern.test(item))
        ? items
        : undefined;
    },
  };
}

/** The nginx variables that describe the request and that a URL can contain. */
export const urlVariables = [
  'scheme',
  'pass_access_scheme',
  'host',
  'http_host',
  'best_http_host',
  'request_uri',
  'escaped_request_uri',
  'request_method',
  'is_args',
  'args',
] as const;

export type UrlVariable = (typeof urlVariables)[number];

/** Matches `$name` and `${name}`. The name of a capture group is one digit. */
const variable = /\$(?:\{(\w+)\}|(\d|\w*))/g;

/**
 * A URL or path with nginx variables. In the result, every variable is written as `${name}`. `shape` is what
 * the text must match. Set `hasCaptures` to accept `$1` to `$9` too.
 */
export function urlTemplate(shape: RegExp, example: string, hasCaptures = false): ValueFormat<string> {
  const isKnown = (name: string): boolean =>
    urlVariables.includes(name as UrlVariable) || (hasCaptures && /^[1-9]$/.test(name));
  return {
    expected: `a value such as ${example}, without spaces, and with no variables but ${hasCaptures ? '$1 to $9, ' : ''}$${urlVariables.join(', $')}`,
    parse(text) {
      if (text.length > maxTextLength || !/^[!-~]+$/.test(text) || !shape.test(text)) return undefined;
      const names = [...text.matchAll(variable)].map(([, braced, bare]) => braced ?? bare ?? '');
      return names.every(isKnown) ? text.replace(variable, '$${$1$2}') : undefined;
    },
  };
}

export interface AuthUrl {
  isHttps: boolean;
  /** A DNS name or an IP address. Unset if the URL uses the host of the request, as in `https://$host/auth`. */
  host?: string;
  port: number;
  /** The path and query, as a template with `${name}` variables. */
  path: string;
}

const authTemplate = urlTemplate(/^https?:\/\//, 'http://oauth2-proxy.auth.svc:4180/oauth2/auth');

/** The URL of an authentication service. The client must not be able to choose its host. */
export const authUrl: ValueFormat<AuthUrl> = {
  expected: `${authTemplate.expected}; the host must be a fixed name or $host`,
  parse(text) {
    const [, scheme, authority = '', rest = ''] =
      /^(https?):\/\/([^/?#]+?)((?:[/?]|\$\{request_uri\}).*)?$/.exec(authTemplate.parse(text) ?? '') ?? [];
    if (scheme === undefined) return undefined;
    const isHttps = scheme === 'https';
    const known = { isHttps, port: isHttps ? 443 : 80, path: /^[/$]/.test(rest) ? rest : `/${rest}` };
    if (/^\$\{(?:best_http_|http_)?host\}$/.test(authority)) return known;
    if (!/^[\w.:[\]-]+$/.test(authority) || !URL.canParse(`${scheme}://${authority}`)) return undefined;
    const { hostname, port } = new URL(`${scheme}://${authority}`);
    const host = hostname.replace(/^\[|[\].]$/g, '');
    if (port === '0' || (familyOf(host) === undefined && dnsSubdomainError(host) !== undefined))
      return undefined;
    return { ...known, host, port: Number(port) || known.port };
  },
};
