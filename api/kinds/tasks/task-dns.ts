/**
 * Schemas and validation for a task's hostname and name resolution (hostname, subdomain, hostAliases,
 * dnsPolicy and dnsConfig), with the same fields as in Kubernetes.
 */
import { isIP } from 'node:net';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsSubdomainError } from '../../meta/names.ts';
import { type Rule, rules } from '../field-rules.ts';
import { choice, closedObject, describedObject, flag, list, oneOf, optional, text } from '../shapes.ts';
import { dnsLabel, dnsSubdomain, unlessEmpty } from '../value-rules.ts';

const maxOverrideLength = 64;
const maxSearches = 32;
const maxSearchLength = 2048;

const dnsConfigShape = describedObject(
  'Additional DNS settings, merged into the resolv.conf that dnsPolicy generates.',
  {
    nameservers: optional(
      list(text('An IP address.'), 'The IP addresses of DNS servers, appended to those from dnsPolicy.', {
        maxItems: 3,
      }),
    ),
    searches: optional(
      list(text('A search domain.'), 'DNS search domains, appended to those from dnsPolicy.'),
    ),
    options: optional(
      list(
        closedObject({
          name: text('The name of the resolver option, such as ndots or timeout.'),
          value: optional(text('The value of the option.')),
        }),
        'Resolver options for resolv.conf. They override options of the same name from dnsPolicy.',
      ),
    ),
  },
);

const hostAliasShape = describedObject("An entry in the task's /etc/hosts file.", {
  ip: text('An IP address.'),
  hostnames: optional(list(text('A hostname.'), 'The hostnames that resolve to the IP address.')),
});

/** The hostname and DNS fields of a task's spec. */
export const taskNameFields = {
  hostname: optional(text('The hostname inside the containers. Defaults to the name of the task.')),
  subdomain: optional(
    text(
      "The name of a headless Service. If set, the task's fully qualified hostname is <hostname>.<subdomain>.<namespace>.svc.cluster.local.",
    ),
  ),
  setHostnameAsFQDN: optional(
    flag(
      'If true and subdomain is set, the hostname inside the containers is the fully qualified hostname, which must have at most 64 characters.',
    ),
  ),
  hostnameOverride: optional(
    text(
      'The hostname inside the containers, with at most 64 characters. Unlike hostname, it may contain dots and does not affect DNS records.',
    ),
  ),
  hostAliases: optional(
    list(hostAliasShape, "Additional entries for the task's /etc/hosts file.", { mapKeys: ['ip'] }),
  ),
  dnsPolicy: optional(
    oneOf(
      ['ClusterFirst', 'ClusterFirstWithHostNet', 'Default', 'None'],
      "How the task resolves names. ClusterFirst: cluster DNS first, then the node's resolvers. Default: the node's resolvers only. None: only the settings in dnsConfig. Defaults to ClusterFirst.",
    ),
  ),
  dnsConfig: optional(dnsConfigShape),
  enableServiceLinks: optional(
    choice(
      'Whether the Services in the namespace are exposed as environment variables. If this field is unset, containers get WEB_SERVICE_HOST, WEB_SERVICE_PORT and WEB_SERVICE_PORT_<NAME> for a Service named web. If true, they also get WEB_PORT and the other Docker link variables that Kubernetes sets.',
    ),
  ),
};

export type DnsConfig = Static<typeof dnsConfigShape>;
export type HostAlias = Static<typeof hostAliasShape>;

interface TaskNames {
  hostname?: string;
  subdomain?: string;
  setHostnameAsFQDN?: boolean;
  hostnameOverride?: string;
  hostNetwork?: boolean;
  hostAliases?: HostAlias[];
  dnsPolicy?: string;
  dnsConfig?: DnsConfig;
}

function overrideError({ hostnameOverride, setHostnameAsFQDN, hostNetwork }: TaskNames): string | undefined {
  if (hostnameOverride === undefined) return undefined;
  if (setHostnameAsFQDN) return 'may not be specified when setHostnameAsFQDN is true';
  if (hostNetwork) return 'may not be specified when hostNetwork is true';
  if (hostnameOverride.length > maxOverrideLength) return `must have at most ${maxOverrideLength} characters`;
  return dnsSubdomainError(hostnameOverride);
}

/**
 * Validates a DNS search domain. Unlike a DNS subdomain, it may be `.`, end with a dot, or contain
 * underscores.
 */
function searchError(domain: string): string | undefined {
  if (domain === '.') return undefined;
  return dnsSubdomainError(
    domain
      .replace(/\.$/, '')
      .replaceAll('_', '-')
      .replaceAll(/(^|\.)-/g, '$1'),
  );
}

/** Unlike in other kinds, an IPv6 address may have a zone. */
const address = (text: string) => !isIP(text) && 'must be a valid IP address';

const dnsConfigRules: Rule<DnsConfig> = {
  'nameservers[]': address,
  searches: (searches: string[]) =>
    (searches.length > maxSearches || searches.join(' ').length > maxSearchLength) &&
    `must have at most ${maxSearches} search domains, with at most ${maxSearchLength} characters in total`,
  'searches[]': searchError,
  'options[]': {
    name: (name: string) => !/^[\w-]+$/.test(name) && "must consist of alphanumeric characters, '-' or '_'",
    value: (value: string) =>
      /[^\w.-]/.test(value) && "must consist of alphanumeric characters, '-', '_' or '.'",
  },
};

/** Validates the values that the agent writes to a task's /etc/hostname, /etc/hosts and /etc/resolv.conf. */
export const validateTaskNames: (spec: TaskNames, path: string) => Cause[] = rules<TaskNames>([
  { hostname: unlessEmpty(dnsLabel), subdomain: unlessEmpty(dnsLabel) },
  (spec: TaskNames) => ({ hostnameOverride: overrideError(spec) }),
  { 'hostAliases[]': { ip: address, 'hostnames[]': dnsSubdomain } },
  ({ dnsPolicy, dnsConfig }: TaskNames) => ({
    'dnsConfig.nameservers':
      dnsPolicy === 'None' &&
      !dnsConfig?.nameservers?.length &&
      'must provide at least one DNS nameserver when `dnsPolicy` is None',
  }),
  { dnsConfig: dnsConfigRules },
]);
