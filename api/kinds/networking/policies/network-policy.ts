/** NetworkPolicy (networking.k8s.io/v1): the ingress and egress traffic allowed for the selected pods. */

import { networkOf } from '../../../../lib/ip-address.ts';
import { type Cause, causeIf } from '../../../meta/api-error.ts';
import { formatLabelSelector, type LabelSelector } from '../../../meta/label-selector.ts';
import type { KubeObject } from '../../../meta/object-meta.ts';
import { forbidden, requiredValue, unsupported } from '../../causes.ts';
import { names } from '../../names.ts';
import { messageKind } from '../../stored-only/message-kind.ts';
import { labelSelectorCauses, maxItems, portNumberOrName } from '../../value-rules.ts';
import { isStrictSubrange } from './address-block.ts';

export type Protocol = 'TCP' | 'UDP' | 'SCTP';

export interface PolicyPort {
  protocol?: Protocol;
  port?: number | string;
  endPort?: number;
}
export interface IpBlock {
  cidr: string;
  except?: string[];
}
export interface PolicyPeer {
  podSelector?: LabelSelector;
  namespaceSelector?: LabelSelector;
  ipBlock?: IpBlock;
}
export interface NetworkPolicy extends KubeObject {
  spec?: {
    podSelector?: LabelSelector;
    policyTypes?: string[];
    ingress?: { ports?: PolicyPort[]; from?: PolicyPeer[] }[];
    egress?: { ports?: PolicyPort[]; to?: PolicyPeer[] }[];
  };
}

const directions: readonly string[] = ['Egress', 'Ingress'];

export const networkPolicyKind = messageKind<NetworkPolicy>(names.NetworkPolicy, {
  description:
    'A NetworkPolicy restricts the ingress and egress traffic of the selected pods. It applies only to pods that have their own IP address.',
  columns: [
    [
      'Pod-Selector',
      'The pods that the policy applies to.',
      ({ spec }) => formatLabelSelector(spec?.podSelector ?? {}) || '<none>',
    ],
  ],
  applyDefaults: (policy) => {
    const spec = (policy.spec ??= {});
    spec.podSelector ??= {};
    if (!spec.policyTypes?.length) spec.policyTypes = ['Ingress', ...(spec.egress?.length ? ['Egress'] : [])];
  },
  validate: ({ spec = {} }) => [
    ...labelSelectorCauses(spec.podSelector, 'spec.podSelector'),
    ...causeIf('spec.policyTypes', maxItems(2)(spec.policyTypes ?? [])),
    ...(spec.policyTypes ?? []).flatMap((type, at) =>
      directions.includes(type) ? [] : [unsupported(`spec.policyTypes[${at}]`, type, directions)],
    ),
    ...(spec.ingress ?? []).flatMap(({ ports = [], from = [] }, at) => [
      ...ports.flatMap((port, index) => portCauses(port, `spec.ingress[${at}].ports[${index}]`)),
      ...from.flatMap((peer, index) => peerCauses(peer, `spec.ingress[${at}].from[${index}]`)),
    ]),
    ...(spec.egress ?? []).flatMap(({ ports = [], to = [] }, at) => [
      ...ports.flatMap((port, index) => portCauses(port, `spec.egress[${at}].ports[${index}]`)),
      ...to.flatMap((peer, index) => peerCauses(peer, `spec.egress[${at}].to[${index}]`)),
    ]),
  ],
});

function portCauses({ port, endPort }: PolicyPort, field: string): Cause[] {
  const problem = port !== undefined && portNumberOrName(port);
  if (problem) return causeIf(`${field}.port`, problem);
  if (endPort === undefined) return [];
  const at = `${field}.endPort`;
  if (typeof port !== 'number')
    return [
      forbidden(
        at,
        `may not be specified when \`port\` is ${port === undefined ? 'not specified' : 'non-numeric'}`,
      ),
    ];
  if (endPort > 65535) return [{ field: at, message: 'must be between 1 and 65535, inclusive' }];
  return endPort < port ? [{ field: at, message: 'must be greater than or equal to `port`' }] : [];
}

function peerCauses({ podSelector, namespaceSelector, ipBlock }: PolicyPeer, field: string): Cause[] {
  if (!podSelector && !namespaceSelector && !ipBlock) return [requiredValue(field, 'must specify a peer')];
  if (ipBlock && (podSelector || namespaceSelector))
    return [forbidden(field, 'may not specify both ipBlock and another peer')];
  return [
    ...labelSelectorCauses(podSelector, `${field}.podSelector`),
    ...labelSelectorCauses(namespaceSelector, `${field}.namespaceSelector`),
    ...(ipBlock ? blockCauses(ipBlock, `${field}.ipBlock`) : []),
  ];
}

function blockCauses({ cidr, except = [] }: IpBlock, field: string): Cause[] {
  const wrong = (at: string): Cause => ({
    field: at,
    message: 'must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)',
  });
  const whole = networkOf(cidr);
  if (!whole) return [wrong(`${field}.cidr`)];
  return except.flatMap((part, index) => {
    const at = `${field}.except[${index}]`;
    const range = networkOf(part);
    if (!range) return [wrong(at)];
    return isStrictSubrange(range, whole)
      ? []
      : [{ field: at, message: `must be a strict subset of \`cidr\`` }];
  });
}
