/** Validation of `spec.notify`, beyond what its schema checks. */
import type { Cause } from '../../meta/api-error.ts';
import { causeIf } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import type { NotifyRule } from './notify.ts';
import { receiversOf } from './receiver.ts';

/**
 * Matches one bare email address without a display name. It is strict because the address is inserted into an
 * SMTP command.
 */
const mailAddress = /^[^\s@<>()[\]\\,;:"\p{C}]+@[^\s@<>()[\]\\,;:"\p{C}]+$/u;

/** Validates a list of notification rules. `path` is the field path of the list in its object. */
export function notifyCauses(rules: readonly NotifyRule[] = [], path: string): Cause[] {
  const known = new Set<string>();
  return rules.flatMap((rule, at) => {
    const keys = receiversOf(rule).map(({ key }) => key);
    const isRepeated = keys.some((key) => known.has(key));
    for (const key of keys) known.add(key);
    return [
      ...ruleCauses(rule, `${path}[${at}]`),
      ...(isRepeated
        ? [{ field: `${path}[${at}]`, message: duplicateMessage, reason: 'FieldValueDuplicate' as const }]
        : []),
    ];
  });
}

const duplicateMessage = 'this receiver is already used by an earlier rule; list each receiver only once';

function ruleCauses({ webhook, email, alertmanager }: NotifyRule, path: string): Cause[] {
  if (!webhook && !email && !alertmanager)
    return [
      {
        field: path,
        message: 'must specify a receiver: webhook, email or alertmanager',
        reason: 'FieldValueRequired',
      },
    ];
  const lacksUrl = webhook && webhook.url === undefined && webhook.secret === undefined;
  return [
    ...causeIf(
      `${path}.webhook`,
      lacksUrl && 'must specify either url or a secret that contains the key "url"',
      'FieldValueRequired',
    ),
    ...problem(`${path}.webhook.url`, webhook?.url, urlProblem),
    ...problem(`${path}.webhook.secret`, webhook?.secret, dnsSubdomainError),
    ...problem(`${path}.alertmanager.url`, alertmanager?.url, urlProblem),
    ...problem(`${path}.alertmanager.secret`, alertmanager?.secret, dnsSubdomainError),
    ...(email?.to ?? []).flatMap((address, at) =>
      problem(`${path}.email.to[${at}]`, address, addressProblem),
    ),
  ];
}

function problem(
  field: string,
  value: string | undefined,
  check: (value: string) => string | undefined,
): Cause[] {
  const message = value === undefined ? undefined : check(value);
  return message === undefined ? [] : [{ field, message: `${JSON.stringify(value)} ${message}` }];
}

/** Returns why `text` is not a usable HTTP or HTTPS URL, or undefined if it is valid. */
export function urlProblem(text: string): string | undefined {
  if (!URL.canParse(text))
    return 'is not a valid URL; expected a URL such as https://hooks.example.com/alerts';
  const { protocol, username, password } = new URL(text);
  if (protocol !== 'http:' && protocol !== 'https:') return 'must begin with http:// or https://';
  return username || password
    ? 'must not contain a username or password; store credentials in a Secret and send them as a header'
    : undefined;
}

function addressProblem(address: string): string | undefined {
  return mailAddress.test(address)
    ? undefined
    : 'is not a valid email address; expected an address such as ops@example.com';
}
