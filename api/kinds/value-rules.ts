/** The rules for names, numbers, lists and maps that several kinds use in their tables (field-rules.ts). */

import { familyOf, isNetwork } from '../../lib/ip-address.ts';
import { sortedJson } from '../../lib/json.ts';
import type { Condition } from '../meta/conditions.ts';
import type { LabelSelector } from '../meta/label-selector.ts';
import {
  csiDriverNameError,
  dnsLabelError,
  dnsSubdomainError,
  labelValueError,
  qualifiedNameError,
} from '../meta/names.ts';
import { NANO, parseQuantity } from '../meta/quantity.ts';
import { unsupported } from './causes.ts';
import { anyValue, type Rule, rules } from './field-rules.ts';
import { validateSelector } from './selector-rules.ts';

export const dnsLabel = (name: string) => dnsLabelError(name);
export const dnsSubdomain = dnsSubdomainError;
export const qualifiedName = qualifiedNameError;
export const labelValue = labelValueError;
export const csiDriverName = csiDriverNameError;

export const matching = (pattern: RegExp, expected: string) => (text: string) =>
  !pattern.test(text) && `must be ${expected}`;

export const letterFirstLabel = (name: string) =>
  dnsLabelError(name) ?? (/^\d/.test(name) && 'must start with a letter');

export const portName = matching(
  /^(?=.*[a-z])(?!.*--)[a-z0-9](?:[a-z0-9-]{0,13}[a-z0-9])?$/,
  'a port name of at most 15 characters (a-z, 0-9 and "-"), with at least one letter',
);

/** The name of an object of any kind. */
export const anyName = (name: string) =>
  /^\.\.?$|[/%]/.test(name) && "may not be '.' or '..', or contain '/' or '%'";

export const domainWithParts = (least: number) => (name: string) =>
  dnsSubdomainError(name) ??
  (name.split('.').length < least && `should be a domain with at least ${least} segments separated by dots`);

/** A name such as `example.com/ingress/controller`. */
export function domainPrefixedPath(text: string): string | undefined {
  const [, domain = '', path] = /^([^/]+)\/([\w/.~%!$&'()*+,;=:-]+)$/.exec(text) ?? [];
  return path === undefined
    ? 'must be a domain and a path, such as example.com/name'
    : dnsSubdomainError(domain);
}

export const ipAddress = (text: string) => familyOf(text) === undefined && 'must be a valid IP address';
export const cidr = (text: string) =>
  !isNetwork(text) && 'must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)';
export const hostName = (name: string) =>
  familyOf(name) === undefined ? dnsSubdomainError(name) : 'must be a DNS name, not an IP address';

export const among =
  (...words: string[]) =>
  (word: string) =>
    !words.includes(word) && unsupported('', word, words).message;

export const atLeast = (least: number) => (value: number) =>
  value < least && `must be greater than or equal to ${least}`;
export const between = (least: number, most: number) => (value: number) =>
  (value < least || value > most) && `must be between ${least} and ${most}, inclusive`;
export const portNumber = between(1, 65535);
export const portNumberOrName = (port: number | string) =>
  typeof port === 'number' ? portNumber(port) : portName(port);

export const maxLength = (most: number) => (text: string) =>
  Buffer.byteLength(text) > most && `Too long: may not be more than ${most} bytes`;

/** Limits the entries of a list or a map. */
export const maxItems = (most: number) => (items: object) => {
  const { length } = Object.keys(items);
  return length > most && `Too many: ${length}: must have at most ${most} items`;
};

export const notNegative = (amount: string) =>
  parseQuantity(amount).nano < 0n && 'must be greater than or equal to 0';
export const positive = (amount: string) => parseQuantity(amount).nano <= 0n && 'must be greater than 0';
export const wholeAmount = (amount: string) =>
  parseQuantity(amount).nano % NANO !== 0n && 'must be an integer';

/** Applies a rule only to a text that is not empty. */
export function unlessEmpty(rule: Rule): Rule {
  const validate = rules(rule);
  return (text: string, field: string) => text !== '' && validate(text, field);
}

/** Applies a rule to each key of a map. */
export function keys(rule: Rule): Rule {
  const validate = rules(rule);
  return (map: object, field: string) => Object.keys(map).flatMap((key) => validate(key, `${field}[${key}]`));
}

export const labels = (map: Record<string, string>) =>
  Object.fromEntries(
    Object.entries(map).map(([key, value]) => [
      `[${key}]`,
      qualifiedNameError(key) ?? labelValueError(value),
    ]),
  );

/** Refuses a list with two equal items or, if fields are named, with two items that agree in all of them. */
export const unique =
  (...fields: string[]) =>
  (items: readonly Record<string, unknown>[]) => {
    const seen = new Set<string>();
    const messages: Record<string, string> = {};
    for (const [index, item] of items.entries()) {
      const parts = fields.length === 0 ? [item] : fields.map((field) => item[field] ?? '');
      const key = parts.map(sortedJson).join(', ');
      if (seen.has(key))
        messages[`[${index}]${fields.length === 1 ? `.${fields[0]}` : ''}`] =
          `Duplicate value: ${key.slice(0, 200)}`;
      seen.add(key);
    }
    return messages;
  };

export const exactlyOne =
  (...fields: string[]) =>
  (holder: Record<string, unknown>) => {
    const { length } = fields.filter((field) => holder[field] !== undefined);
    const rule = `must specify exactly one of ${fields.join(', ')}`;
    return length !== 1 && (length === 0 ? `Required value: ${rule}` : rule);
  };

/** Refuses a list that has `*` and other items. */
export const wildcardAlone = (items: readonly string[]) =>
  items.length > 1 && items.includes('*') && "if '*' is present, must not specify other values";

/** A reference to an object of any kind. */
export const typedReference: Rule<Record<'apiGroup' | 'kind' | 'name', string>> = {
  apiGroup: dnsSubdomain,
  'kind!': anyName,
  'name!': anyName,
};

/** The rules for the conditions of Kubernetes' newer kinds. Its older kinds accept any condition. */
export const standardConditions: Rule<Condition[]> = [
  unique('type'),
  {
    '[]': {
      'type!': qualifiedName,
      'status!': among('True', 'False', 'Unknown'),
      observedGeneration: atLeast(0),
      'lastTransitionTime!': anyValue,
      'reason!': [maxLength(1024), matching(/^[A-Za-z](?:[\w,:]*\w)?$/, 'a CamelCase word')],
      message: maxLength(32_768),
    },
  },
];

export const setOperators = ['In', 'NotIn', 'Exists', 'DoesNotExist'];

/** A label selector whose values must be valid label values. */
export const labelSelector: Rule<LabelSelector> = [
  validateSelector,
  { 'matchExpressions[]': { operator: among(...setOperators), 'values[]': labelValue } },
];
export const labelSelectorCauses = rules<LabelSelector>(labelSelector);

export const onePerFamily = (ranges: readonly string[]) =>
  new Set(ranges.map((range) => range.includes(':'))).size < ranges.length &&
  'may have at most one entry for each IP family';
