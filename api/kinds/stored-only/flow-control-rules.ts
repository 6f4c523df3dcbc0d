/** The defaults and validation of FlowSchemas and PriorityLevelConfigurations. */
import { anyValue, type Rule, rules } from '../field-rules.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import {
  among,
  atLeast,
  between,
  dnsLabel,
  dnsSubdomain,
  matching,
  unique,
  wildcardAlone,
} from '../value-rules.ts';

type Fields = Record<string, unknown>;

/** Requires the member that the `discriminator` field names, and refuses the other members. */
const union = (discriminator: string, members: Record<string, string>) => (holder: Fields) =>
  Object.fromEntries(
    Object.entries(members).map(([word, member]) => [
      member,
      holder[discriminator] === word
        ? holder[member] === undefined && 'Required value'
        : holder[member] !== undefined && `Forbidden: may only be set when ${discriminator} is ${word}`,
    ]),
  );

const verbs = [
  '*',
  'get',
  'list',
  'create',
  'update',
  'delete',
  'deletecollection',
  'patch',
  'watch',
  'proxy',
];
const verbRules: Rule<string[]> = [wildcardAlone, { '[]': among(...verbs) }];
const orWildcard = (check: (name: string) => string | undefined) => (name: string) =>
  name !== '*' && check(name);

const subjectRules: Rule<MessageFields<'FlowSubject'>> = [
  {
    kind: among('Group', 'ServiceAccount', 'User'),
    user: { 'name!': anyValue },
    group: { 'name!': anyValue },
    serviceAccount: { 'name!': orWildcard(dnsSubdomain), 'namespace!': dnsLabel },
  },
  union('kind', { Group: 'group', ServiceAccount: 'serviceAccount', User: 'user' }),
];

const resourceRules: Rule<MessageFields<'ResourcePolicyRule'>> = [
  {
    'verbs!': verbRules,
    'apiGroups!': wildcardAlone,
    'resources!': wildcardAlone,
    namespaces: [wildcardAlone, { '[]': orWildcard(dnsLabel) }],
  },
  ({ namespaces, clusterScope }: { namespaces?: string[]; clusterScope?: boolean }) => ({
    namespaces: !namespaces?.length && !clusterScope && 'Required value: unless clusterScope is true',
  }),
];

const urlPattern = matching(/^(?!.*\/\/)(?:\*|\/[^ *]*|\/(?:[^ *]*\/)?\*)$/, 'a path, which may end with /*');

export const flowSchemaCauses = rules<MessageFields<'FlowSchema'>>([
  {
    spec: {
      matchingPrecedence: between(1, 10_000),
      distinguisherMethod: { type: among('ByNamespace', 'ByUser') },
      priorityLevelConfiguration: { 'name!': dnsSubdomain },
      'rules[]': [
        {
          'subjects[]!': subjectRules,
          'resourceRules[]': resourceRules,
          'nonResourceRules[]': {
            'verbs!': verbRules,
            'nonResourceURLs!': [wildcardAlone, { '[]': urlPattern }],
          },
        },
        (rule: Record<string, unknown[] | undefined>) =>
          !rule['resourceRules']?.length &&
          !rule['nonResourceRules']?.length &&
          'Required value: must have resourceRules or nonResourceRules',
      ],
    },
  },
  ({ metadata, spec }: { metadata: Fields; spec: Fields }) => ({
    'spec.matchingPrecedence':
      spec['matchingPrecedence'] === 1 &&
      metadata['name'] !== 'exempt' &&
      "may be 1 only for the schema 'exempt'",
  }),
]);

export interface Queuing {
  queues: number;
  handSize: number;
  queueLengthLimit: number;
}

/** A flow's queues are chosen with the bits of one hash. */
const maxHashBits = 60;

const queuingRules: Rule<MessageFields<'QueuingConfiguration'>> = [
  { queues: between(1, 10_000_000), handSize: atLeast(1), queueLengthLimit: atLeast(1) },
  ({ queues, handSize }: Queuing) => ({
    handSize:
      handSize > queues
        ? 'may not be greater than queues'
        : Math.ceil(Math.log2(queues) * handSize) > maxHashBits && `is too large for ${queues} queues`,
  }),
];

const shareRules = { nominalConcurrencyShares: atLeast(0), lendablePercent: between(0, 100) } satisfies Rule<
  MessageFields<'ExemptPriorityLevelConfiguration'>
>;

export const priorityLevelCauses = rules<MessageFields<'PriorityLevelConfiguration'>>([
  {
    spec: {
      exempt: shareRules,
      limited: {
        ...shareRules,
        borrowingLimitPercent: atLeast(0),
        'limitResponse!': [union('type', { Queue: 'queuing' }), { queuing: queuingRules }],
      },
    },
  },
  ({ metadata, spec }: { metadata: Fields; spec: Fields }) => ({
    'spec.type':
      (spec['type'] === 'Exempt') !== (metadata['name'] === 'exempt') &&
      "must be Exempt if and only if the name is 'exempt'",
    'spec.limited':
      spec['type'] === 'Limited'
        ? !spec['limited'] && 'Required value'
        : Boolean(spec['limited']) && 'Forbidden: may only be set when type is Limited',
    'spec.exempt':
      spec['type'] === 'Limited' &&
      Boolean(spec['exempt']) &&
      'Forbidden: may only be set when type is Exempt',
  }),
]);

export const flowStatusCauses = rules<MessageFields<'FlowSchema'>>({
  status: { conditions: [unique('type'), { '[]': { 'type!': anyValue } }] },
});
