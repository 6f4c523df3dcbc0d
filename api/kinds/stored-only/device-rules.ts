/** The defaults and validation of the kinds of dynamic resource allocation. */

import { firstLineOf } from '../../../lib/errors.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { mapValues } from '../../../lib/maps.ts';
import { compileCel } from '../custom/cel-program.ts';
import { anyValue, type Rule, rules } from '../field-rules.ts';
import type { MessageFields } from '../protobuf/message-fields.ts';
import { nodeSelectorRules } from '../storage/node-selector-rules.ts';
import {
  among,
  atLeast,
  cidr,
  csiDriverName,
  dnsLabel,
  dnsSubdomain,
  exactlyOne,
  keys,
  labels,
  labelValue,
  matching,
  maxItems,
  maxLength,
  qualifiedName,
  standardConditions,
  unique,
} from '../value-rules.ts';

/** The fields of alpha features, which Kubernetes removes by default. */
const alphaFields = new Set(
  `allocationTimestamp allowMultipleAllocations bindingConditions bindingFailureConditions bindsToNode consumedCapacity
  consumesCounters extendedResourceName perDeviceNodeSelection requestPolicy shareID sharedCounters
  taints`.split(/\s+/),
);
/** These fields hold a user's names or data, where the name of an alpha field has no meaning. */
const userFields = new Set(['metadata', 'attributes', 'parameters', 'data']);

export function dropAlphaFields(value: unknown): void {
  if (Array.isArray(value)) for (const item of value) dropAlphaFields(item);
  if (!isJsonObject(value)) return;
  for (const [name, member] of Object.entries(value)) {
    if (alphaFields.has(name)) delete value[name];
    else if (name === 'capacity') dropAlphaFields(Object.values(member ?? {}));
    else if (!userFields.has(name)) dropAlphaFields(member);
  }
}

interface Request {
  allocationMode: string;
  count?: number;
  capacity?: object;
  adminAccess?: boolean;
}

export interface ClaimSpec {
  devices?: {
    requests?: { name: string; exactly?: Request; firstAvailable?: (Request & { name: string })[] }[];
    constraints?: { requests?: string[] }[];
    config?: { requests?: string[] }[];
  };
}

export function defaultClaimSpec(spec: ClaimSpec): void {
  dropAlphaFields(spec);
  for (const { exactly, firstAvailable = [] } of spec.devices?.requests ?? [])
    for (const request of exactly ? [exactly, ...firstAvailable] : firstAvailable) {
      if (request.allocationMode === 'ExactCount') request.count ||= 1;
      delete request.capacity;
    }
}

function expressionProblem(expression: string): string | undefined {
  try {
    compileCel(expression, { variables: { device: 'dyn' }, result: 'bool' });
    return undefined;
  } catch (error) {
    return `compilation failed: ${firstLineOf(error)}`;
  }
}

const maxEntries = maxItems(32);
const maxDataBytes = 10 * 1024;
const data = (value: object) => maxLength(maxDataBytes)(JSON.stringify(value));
const selectors: Rule<MessageFields<'DeviceSelector'>[]> = [
  maxEntries,
  {
    '[]': {
      'cel!': { 'expression!': (text: string) => maxLength(maxDataBytes)(text) || expressionProblem(text) },
    },
  },
];
const configuration = { 'opaque!': { 'driver!': csiDriverName, 'parameters!': data } };
const poolName: Rule = [maxLength(253), (name: string) => name.split('/').map(dnsSubdomain).find(Boolean)];

function attributeName(name: string) {
  const [identifier = '', domain, ...more] = name.split('/').reverse();
  // Kubernetes does not check a name with several slashes.
  if (more.length > 0) return false;
  const isIdentifier = /^[A-Za-z_]\w{0,31}$/.test(identifier);
  return isIdentifier
    ? domain !== undefined && csiDriverName(domain)
    : 'must end with a C identifier of at most 32 characters';
}

function fullAttributeName(name = '') {
  if (name === '') return 'Required value';
  return name.includes('/') ? attributeName(name) : 'must include a domain';
}

const tolerations: Rule<MessageFields<'DeviceToleration'>[]> = {
  '[]': [
    { key: qualifiedName, operator: among('Equal', 'Exists'), effect: among('NoExecute', 'NoSchedule') },
    ({ operator, value = '' }: { operator: string; value?: string }) => ({
      value:
        operator === 'Exists' ? value !== '' && 'must be empty for the operator Exists' : labelValue(value),
    }),
  ],
};

const requestRules: Rule<MessageFields<'ExactDeviceRequest'>> = [
  { 'deviceClassName!': dnsSubdomain, selectors, tolerations },
  ({ allocationMode, count = 0 }: Request) => ({
    count:
      allocationMode === 'All'
        ? count !== 0 && 'may not be set when allocationMode is All'
        : atLeast(1)(count),
  }),
];

const unknownRequest = 'must be the name of a request in the claim';

function requestNamesOf({ devices }: ClaimSpec): Set<string> {
  return new Set(
    devices?.requests?.flatMap(({ name, firstAvailable = [] }) => [
      name,
      ...firstAvailable.map((option) => `${name}/${option.name}`),
    ]),
  );
}

/** Checks that constraints and configurations name only requests of the claim. */
function unknownRequests(spec: ClaimSpec) {
  const [{ devices = {} }, known] = [spec, requestNamesOf(spec)];
  const entries = (['constraints', 'config'] as const).flatMap((list) =>
    (devices[list] ?? []).flatMap(({ requests = [] }, at) =>
      requests.map((name, index) => [
        `devices.${list}[${at}].requests[${index}]`,
        !known.has(name) && unknownRequest,
      ]),
    ),
  );
  return Object.fromEntries(entries);
}

const requestNames: Rule = [maxEntries, unique()];

const claimSpecRules: Rule<MessageFields<'ResourceClaimSpec'>> = [
  {
    devices: {
      requests: [maxEntries, unique('name')],
      'requests[]': [
        ({ exactly, firstAvailable }: { exactly?: object; firstAvailable?: object[] }) =>
          exactlyOne('exactly', 'firstAvailable')({ exactly, firstAvailable: firstAvailable?.[0] }),
        {
          'name!': dnsLabel,
          exactly: requestRules,
          firstAvailable: [maxItems(8), unique('name'), { '[]': [{ 'name!': dnsLabel }, requestRules] }],
        },
      ],
      constraints: maxEntries,
      'constraints[]': [
        { requests: requestNames },
        ({ matchAttribute, distinctAttribute }: Record<string, string | undefined>) =>
          matchAttribute === undefined && distinctAttribute !== undefined
            ? { distinctAttribute: fullAttributeName(distinctAttribute) }
            : { matchAttribute: fullAttributeName(matchAttribute) },
      ],
      config: [maxEntries, { '[]': { requests: requestNames, ...configuration } }],
    },
  },
  unknownRequests,
];

export const resourceClaimCauses = rules<MessageFields<'ResourceClaim'>>({ spec: claimSpecRules });

const otherMetadata = ({ labels: _labels, annotations: _annotations, ...others }: Record<string, unknown>) =>
  mapValues(
    others,
    (value) => (Array.isArray(value) ? value.length > 0 : Boolean(value)) && 'Forbidden: cannot be set',
  );

export const claimTemplateCauses = rules<MessageFields<'ResourceClaimTemplate'>>({
  spec: {
    metadata: [
      { labels, annotations: keys((key: string) => qualifiedName(key.toLowerCase())) },
      otherMetadata,
    ],
    spec: claimSpecRules,
  },
});

export const deviceClassCauses = rules<MessageFields<'DeviceClass'>>({
  spec: { selectors, config: [maxEntries, { '[]': configuration }] },
});

const version = matching(
  /^(?:(?:0|[1-9]\d*)\.){2}(?:0|[1-9]\d*)(?:-[\dA-Za-z.-]+)?(?:\+[\dA-Za-z.-]+)?$/,
  'a semantic version such as 1.2.3',
);

export const resourceSliceCauses = rules<MessageFields<'ResourceSlice'>>({
  spec: [
    exactlyOne('nodeName', 'nodeSelector', 'allNodes'),
    {
      'driver!': csiDriverName,
      pool: { 'name!': poolName, generation: atLeast(0), resourceSliceCount: atLeast(1) },
      nodeName: dnsSubdomain,
      nodeSelector: [nodeSelectorRules, { nodeSelectorTerms: maxItems(1) }],
      allNodes: (isSet: boolean) => !isSet && 'must be unset or true',
      devices: [maxItems(128), unique('name')],
      'devices[]': [
        ({ attributes, capacity }: Record<string, object>) =>
          maxEntries([attributes, capacity].flatMap((map) => Object.keys(map ?? {}))),
        {
          'name!': dnsLabel,
          attributes: keys(attributeName),
          'attributes{}': [
            exactlyOne('bool', 'int', 'string', 'version'),
            { string: maxLength(64), version: [maxLength(64), version] },
          ],
          capacity: keys(attributeName),
        },
      ],
    },
  ],
});

const deviceIdentity = { 'driver!': csiDriverName, 'pool!': poolName, 'device!': dnsLabel };

type DeviceIdentity = Record<'driver' | 'pool' | 'device', string>;

export interface ClaimStatus {
  allocation?: {
    devices?: {
      results?: (DeviceIdentity & { request: string; adminAccess?: boolean })[];
      config?: { requests?: string[] }[];
    };
  };
  reservedFor?: object[];
  devices?: DeviceIdentity[];
}

function unallocated({ allocation, reservedFor = [], devices = [] }: ClaimStatus) {
  const nameOf = ({ driver, pool, device }: DeviceIdentity): string => `${driver}/${pool}/${device}`;
  const allocated = new Set(allocation?.devices?.results?.map(nameOf));
  return {
    reservedFor: reservedFor.length > 0 && !allocation && 'Forbidden: may not be set without an allocation',
    devices: !devices.every((device) => allocated.has(nameOf(device))) && 'must list only allocated devices',
  };
}

function unknownAllocatedRequests({ spec, status }: { spec: ClaimSpec; status: ClaimStatus }) {
  const [{ results = [], config = [] } = {}, known] = [status.allocation?.devices, requestNamesOf(spec)];
  const named = [
    ...results.map(({ request }, at) => [`results[${at}].request`, request] as const),
    ...config.flatMap(({ requests = [] }, at) =>
      requests.map((name) => [`config[${at}].requests`, name] as const),
    ),
  ];
  const unknown = named.filter(([, name]) => !known.has(name));
  return Object.fromEntries(unknown.map(([field]) => [`status.allocation.devices.${field}`, unknownRequest]));
}

export const claimStatusCauses = rules<MessageFields<'ResourceClaim'>>([
  unknownAllocatedRequests,
  {
    status: [
      unallocated,
      {
        allocation: {
          nodeSelector: nodeSelectorRules,
          devices: {
            results: [maxEntries, { '[]': { 'request!': anyValue, ...deviceIdentity } }],
            config: [
              maxItems(64),
              { '[]': { 'source!': among('FromClaim', 'FromClass'), ...configuration } },
            ],
          },
        },
        reservedFor: [
          maxItems(256),
          unique('uid'),
          { '[]': { 'resource!': anyValue, 'name!': anyValue, 'uid!': anyValue } },
        ],
        devices: unique('driver', 'pool', 'device'),
        'devices[]': {
          ...deviceIdentity,
          conditions: [maxItems(8), standardConditions],
          data,
          networkData: {
            interfaceName: maxLength(256),
            hardwareAddress: maxLength(128),
            ips: [maxItems(16), unique(), { '[]': cidr }],
          },
        },
      },
    ],
  },
]);
