/**
 * Handles Pod fields that Gantry's nodes do not support, so that a Pod never silently runs differently than
 * specified. There are three outcomes:
 *
 * - If the pod can run without the field, the field is ignored with a warning.
 * - If the pod needs the field, the user gets a warning and the pod waits behind a scheduling gate named
 *   after the field.
 * - If the field would give the pod more access to its node, the request is rejected.
 */
import type { Cause } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { serviceSigner } from '../tasks/service-identity.ts';

type Json = Record<string, unknown>;

interface Rule {
  /** The name of the field within its parent, such as the pod spec or a container. */
  field: string;
  because: string;
  /**
   * What happens to a pod that uses the field: it runs anyway (`runs`) or is rejected (`refused`). If unset,
   * a scheduling gate keeps the pod pending.
   */
  pod?: 'runs' | 'refused';
  /**
   * Returns true for the values of this unsupported field that are harmless. If no function is given, only
   * `false` and empty values count as harmless.
   */
  unless?: (value: unknown) => boolean;
}

const isLinux = (value: unknown): boolean => (value as Json)['name'] === 'linux';
const isBuiltInProfile = (value: unknown): boolean => (value as Json)['type'] !== 'Localhost';

const podRules: readonly Rule[] = [
  {
    field: 'setHostnameAsFQDN',
    because: "using the pod's fully qualified domain name as its hostname is not supported",
    pod: 'runs',
  },
  { field: 'hostnameOverride', because: 'use spec.hostname instead', pod: 'runs' },
  {
    field: 'runtimeClassName',
    because: 'RuntimeClasses are not supported, because each node has a single runtime',
  },
  {
    field: 'overhead',
    because: 'RuntimeClasses are not supported, because each node has a single runtime',
    pod: 'runs',
  },
  {
    field: 'resources',
    because: 'pod-level resources are not supported; set resources on the containers',
    pod: 'runs',
  },
  { field: 'resourceClaims', because: 'dynamic resource allocation is not supported' },
  { field: 'os', because: 'only Linux nodes are supported', unless: isLinux },
  {
    field: 'preemptionPolicy',
    because: 'only the PriorityClass determines the preemption policy',
    unless: (value) => value === 'PreemptLowerPriority',
    pod: 'runs',
  },
];

const securityRules: readonly Rule[] = [
  {
    field: 'appArmorProfile',
    because: 'Localhost AppArmor profiles are not supported',
    unless: isBuiltInProfile,
  },
  { field: 'windowsOptions', because: 'only Linux nodes are supported' },
];

const containerRules: readonly Rule[] = [
  { field: 'volumeDevices', because: 'raw block volumes are not supported' },
  { field: 'restartPolicyRules', because: 'per-container restart rules are not supported', pod: 'runs' },
];
const mainContainerRules: readonly Rule[] = [
  {
    field: 'restartPolicy',
    because:
      'only init containers may set restartPolicy; set spec.restartPolicy instead, which applies to all containers',
    pod: 'refused',
  },
];
const variableRules: readonly Rule[] = [
  { field: 'fileKeyRef', because: 'use fieldRef, configMapKeyRef or secretKeyRef instead' },
];
const isOwnSigner = (value: unknown): boolean => (value as Json)['signerName'] === serviceSigner;
const projectedRules: readonly Rule[] = [
  { field: 'podCertificate', because: `the only supported signer is ${serviceSigner}`, unless: isOwnSigner },
  {
    field: 'clusterTrustBundle',
    because: `the only supported signer is ${serviceSigner}`,
    unless: (value) => (value as Json)['optional'] === true || isOwnSigner(value),
  },
];

/** An unsupported field that a spec uses, with its field path. */
interface UnsupportedField extends Rule {
  path: string;
}

/**
 * Returns a Forbidden cause for each unsupported field that must be rejected. Returns an empty list if the
 * spec is acceptable.
 */
export function forbiddenFieldCauses(spec: Json): Cause[] {
  return unsupportedFields(spec).flatMap(({ path, because, pod }) =>
    pod === 'refused' ? [forbidden(path, because)] : [],
  );
}

/** Returns an API warning for each unsupported field that is accepted but has no effect. */
export function fieldsWithoutEffect(spec: Json): string[] {
  return unsupportedFields(spec).flatMap((found) => {
    const { path, because, pod } = found;
    if (pod === 'refused') return [];
    const end =
      pod === 'runs'
        ? ''
        : `; the pod will not be scheduled until you remove its scheduling gate ${gateOf(found)}`;
    return [`${path}: has no effect: ${because}${end}`];
  });
}

const gateOf = ({ field }: Rule): string => `unsupported.gantry.dev/${field}`;

/**
 * Keeps a pod Pending if it needs a field that Gantry does not support, so that the pod never runs
 * differently than specified. Returns the spec with one scheduling gate added for each such field, named
 * `unsupported.gantry.dev/<field>`.
 */
export function withUnsupportedFieldGates<T extends { schedulingGates?: { name: string }[] }>(spec: T): T {
  const { schedulingGates = [] } = spec;
  const missing = unsupportedFields(spec).flatMap((found) =>
    found.pod === undefined ? [gateOf(found)] : [],
  );
  const gates = new Set([...schedulingGates.map(({ name }) => name), ...missing]);
  return missing.length === 0 ? spec : { ...spec, schedulingGates: [...gates].map((name) => ({ name })) };
}

function unsupportedFields(spec: Json): UnsupportedField[] {
  return [
    ...find(spec, podRules, 'spec'),
    ...find(spec['securityContext'], securityRules, 'spec.securityContext'),
    ...inList(spec['volumes'], 'spec.volumes', foundInVolume),
    ...['containers', 'ephemeralContainers'].flatMap((field) =>
      inList(spec[field], `spec.${field}`, (container, path) => find(container, mainContainerRules, path)),
    ),
    ...['containers', 'initContainers', 'ephemeralContainers'].flatMap((field) =>
      inList(spec[field], `spec.${field}`, (container, path) => foundInContainer(container, path)),
    ),
  ];
}

function foundInVolume(volume: Json, path: string): UnsupportedField[] {
  const { sources } = (volume['projected'] ?? {}) as Json;
  return inList(sources, `${path}.projected.sources`, (source, at) => find(source, projectedRules, at));
}

function foundInContainer(container: Json, path: string): UnsupportedField[] {
  return [
    ...find(container, containerRules, path),
    ...find(container['securityContext'], securityRules, `${path}.securityContext`),
    ...inList(container['env'], `${path}.env`, ({ valueFrom }, at) =>
      find(valueFrom, variableRules, `${at}.valueFrom`),
    ),
  ];
}

function find(owner: unknown, rules: readonly Rule[], path: string): UnsupportedField[] {
  if (typeof owner !== 'object' || owner === null) return [];
  return rules.flatMap((rule): UnsupportedField[] => {
    const value = (owner as Json)[rule.field];
    if (isEmpty(value) || (rule.unless ? rule.unless(value) : value === false)) return [];
    return [{ ...rule, path: `${path}.${rule.field}` }];
  });
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}

function inList(
  list: unknown,
  path: string,
  findIn: (item: Json, path: string) => UnsupportedField[],
): UnsupportedField[] {
  return Array.isArray(list) ? list.flatMap((item: Json, index) => findIn(item, `${path}[${index}]`)) : [];
}
