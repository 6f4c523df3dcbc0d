/** What `spec.notify` must fulfil beyond its schema. */
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import type { NotifyRule } from './notify.ts';
import { receiversOf } from './receiver.ts';

/** One address, without a name beside it: what it says goes into a command of SMTP. */
const mailAddress = /^[^\s@<>()[\]\\,;:"\p{C}]+@[^\s@<>()[\]\\,;:"\p{C}]+$/u;

/** `path`: where the rules stand in their object. */
export function notifyCauses(rules: readonly NotifyRule[] = [], path: string): Cause[] {
  const known = new Set<string>();
  return rules.flatMap((rule, at) => {
    const keys = receiversOf(rule).map(({ key }) => key);
    const isRepeated = keys.some((key) => known.has(key));
    for (const key of keys) known.add(key);
    return [
      ...ruleCauses(rule, `${path}[${at}]`),
      ...(isRepeated
        ? [{ field: `${path}[${at}]`, message: repeated, reason: 'FieldValueDuplicate' as const }]
        : []),
    ];
  });
}

const repeated = 'tells somebody whom a rule before it tells: name each receiver once';

function ruleCauses({ webhook, email, alertmanager }: NotifyRule, path: string): Cause[] {
  if (!webhook && !email && !alertmanager)
    return [
      {
        field: path,
        message: 'names nobody: set webhook, email or alertmanager',
        reason: 'FieldValueRequired',
      },
    ];
  const isNowhere = webhook && webhook.url === undefined && webhook.secret === undefined;
  return [
    ...(isNowhere
      ? [
          {
            field: `${path}.webhook`,
            message: 'wants a url, or a secret that has one',
            reason: 'FieldValueRequired' as const,
          },
        ]
      : []),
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

/** Of a place that is called over HTTP. */
export function urlProblem(text: string): string | undefined {
  if (!URL.canParse(text)) return 'is no address such as https://hooks.example.com/alarms';
  const { protocol, username, password } = new URL(text);
  if (protocol !== 'http:' && protocol !== 'https:') return 'must begin with http:// or https://';
  return username || password ? 'must hold no password: put it into a secret, as a header' : undefined;
}

function addressProblem(address: string): string | undefined {
  return mailAddress.test(address) ? undefined : 'is no mail address such as ops@example.com';
}
