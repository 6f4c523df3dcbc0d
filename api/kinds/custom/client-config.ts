/**
 * The `clientConfig` field of admission and conversion webhooks. A user who can write this field controls
 * which address the API server connects to.
 */

import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { caBundleCauses } from '../causes.ts';
import { rules } from '../field-rules.ts';
import { exactText } from '../kubernetes-shapes.ts';
import { closedObject, describedObject, optional, text, withDefault } from '../shapes.ts';
import { dnsSubdomain, letterFirstLabel, unique } from '../value-rules.ts';

/** The default port of a webhook's Service. */
export const servicePort = 443;

export const clientConfigShape = describedObject(
  'How to reach the webhook. Specify exactly one of url and service.',
  {
    url: optional(exactText('The URL that the API server calls, in the form https://host[:port][/path].')),
    service: optional(
      closedObject({
        namespace: withDefault(text('The namespace of the Service.'), ''),
        name: withDefault(text('The name of the Service.'), ''),
        path: optional(exactText('The URL path that requests are sent to.')),
        port: withDefault(
          Type.Integer({ description: 'The port of the Service that requests are sent to.' }),
          servicePort,
        ),
      }),
    ),
    caBundle: optional(
      text(
        'Base64-encoded PEM CA certificates used to verify the webhook. Defaults to the system trust roots.',
      ),
    ),
  },
);

export type ClientConfig = Static<typeof clientConfigShape>;

export function clientConfigCauses({ url, service, caBundle }: ClientConfig, path: string): Cause[] {
  if ((url === undefined) === (service === undefined))
    return causeIf(path, 'exactly one of url or service is required', 'FieldValueRequired');
  return [
    ...(url === undefined ? [] : urlCauses(url, `${path}.url`)),
    ...(service ? serviceCauses(service, `${path}.service`) : []),
    ...caBundleCauses(caBundle, `${path}.caBundle`),
  ];
}

const form = '; desired format: https://host[/path]';

function urlCauses(text: string, path: string): Cause[] {
  if (!URL.canParse(text))
    return causeIf(path, `url must be a valid URL: ${JSON.stringify(text)}${form}`, 'FieldValueRequired');
  const { protocol, username, password, hash, search } = new URL(text);
  const scheme = protocol.slice(0, -1);
  const invalidMessage = (value: string, rule: string): string =>
    `Invalid value: ${JSON.stringify(value)}: ${rule}`;
  return [
    ...causeIf(
      path,
      scheme !== 'https' && invalidMessage(scheme, `'https' is the only allowed URL scheme${form}`),
    ),
    ...causeIf(
      path,
      (username !== '' || password !== '') &&
        invalidMessage(username, 'user information is not permitted in the URL'),
    ),
    ...causeIf(path, hash !== '' && invalidMessage(hash.slice(1), 'fragments are not permitted in the URL')),
    ...causeIf(
      path,
      search !== '' && invalidMessage(search.slice(1), 'query parameters are not permitted in the URL'),
    ),
  ];
}

function serviceCauses(
  { name, namespace, port, path: urlPath }: NonNullable<ClientConfig['service']>,
  path: string,
): Cause[] {
  return [
    ...causeIf(`${path}.name`, name === '' && 'Required value', 'FieldValueRequired'),
    ...causeIf(`${path}.namespace`, namespace === '' && 'Required value', 'FieldValueRequired'),
    ...causeIf(
      `${path}.port`,
      (port < 1 || port > 65535) && 'port is not valid: must be between 1 and 65535, inclusive',
    ),
    ...causeIf(`${path}.path`, servicePathError(urlPath)),
  ];
}

function servicePathError(path = ''): string | undefined {
  if (path === '' || path === '/') return undefined;
  if (!path.startsWith('/')) return "must start with a '/'";
  const problem = path.slice(1).replace(/\/$/, '').split('/').map(dnsSubdomain).find(Boolean);
  return problem && `each segment ${problem}`;
}

/** Validates the form of the versions of a review that a webhook accepts. */
export const reviewVersionCauses = rules<string[]>([unique(), { '[]': letterFirstLabel }]);
