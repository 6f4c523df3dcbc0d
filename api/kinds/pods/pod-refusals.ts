/**
 * Fields of a Pod that mean nothing to Gantry's nodes: whoever writes them is told, instead of getting something else than
 * what was asked for. What a pod can do without has no effect; without the others it waits, behind a scheduling gate that
 * names the field. Refused is what would take more of its node.
 */
import type { Cause } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { serviceSigner } from '../tasks/service-identity.ts';

type Json = Record<string, unknown>;

interface Rule {
  /** Within a spec, a container, … */
  field: string;
  because: string;
  /** What becomes of the pod; default: it waits. */
  pod?: 'runs' | 'refused';
  /** Whether the value is harmless after all; absent: only `false` and the empty are. */
  unless?: (value: unknown) => boolean;
}

const noRights = 'tasks never get more rights on their node';
const isLinux = (value: unknown): boolean => (value as Json)['name'] === 'linux';
const usualProfile = (value: unknown): boolean => (value as Json)['type'] !== 'Localhost';

const podRules: readonly Rule[] = [
  { field: 'hostPID', because: noRights, pod: 'refused' },
  { field: 'hostIPC', because: noRights, pod: 'refused' },
  { field: 'setHostnameAsFQDN', because: 'host names are never fully qualified', pod: 'runs' },
  { field: 'hostnameOverride', because: 'use hostname', pod: 'runs' },
  { field: 'runtimeClassName', because: 'every node has one runtime' },
  { field: 'overhead', because: 'every node has one runtime', pod: 'runs' },
  { field: 'resources', because: 'resources are requested by containers', pod: 'runs' },
  { field: 'resourceClaims', because: 'nobody allocates devices to claims' },
  { field: 'os', because: 'nodes run Linux', unless: isLinux },
  {
    field: 'preemptionPolicy',
    because: 'the PriorityClass says whether tasks displace others',
    unless: (value) => value === 'PreemptLowerPriority',
    pod: 'runs',
  },
];

const securityRules: readonly Rule[] = [
  { field: 'appArmorProfile', because: 'nodes have no profiles of their own', unless: usualProfile },
  { field: 'windowsOptions', because: 'nodes run Linux' },
  { field: 'sysctls', because: noRights, pod: 'runs' },
];

const containerRules: readonly Rule[] = [
  { field: 'volumeDevices', because: 'nodes give no block devices' },
  { field: 'restartPolicyRules', because: 'containers have one restart policy', pod: 'runs' },
];
const mainContainerRules: readonly Rule[] = [
  { field: 'restartPolicy', because: 'set it for all containers', pod: 'refused' },
];
const mountRules: readonly Rule[] = [
  {
    field: 'mountPropagation',
    because: 'a container does not see what is mounted after its start',
    unless: (value) => value === 'None',
    pod: 'runs',
  },
  { field: 'recursiveReadOnly', because: 'use readOnly', unless: (value) => value !== 'Enabled' },
];
const variableRules: readonly Rule[] = [
  { field: 'fileKeyRef', because: 'use fieldRef, configMapKeyRef or secretKeyRef' },
];
const isOwnSigner = (value: unknown): boolean => (value as Json)['signerName'] === serviceSigner;
const projectedRules: readonly Rule[] = [
  { field: 'podCertificate', because: `${serviceSigner} is who signs for tasks`, unless: isOwnSigner },
  {
    field: 'clusterTrustBundle',
    because: `${serviceSigner} is whom tasks can trust`,
    unless: (value) => (value as Json)['optional'] === true || isOwnSigner(value),
  },
];

/** A field that means nothing here, and where it is. */
interface Found extends Rule {
  path: string;
}

/** Causes with paths; empty for a spec that is let in. */
export function refusedFields(spec: Json): Cause[] {
  return foreignFields(spec).flatMap(({ path, because, pod }) =>
    pod === 'refused' ? [forbidden(path, because)] : [],
  );
}

/** For whoever writes it. */
export function fieldsWithoutEffect(spec: Json): string[] {
  return foreignFields(spec).flatMap((found) => {
    const { path, because, pod } = found;
    if (pod === 'refused') return [];
    const end =
      pod === 'runs' ? '' : `; the pod waits until its scheduling gate ${gateOf(found)} is taken off`;
    return [`${path}: has no effect: ${because}${end}`];
  });
}

const gateOf = ({ field }: Rule): string => `unsupported.gantry.dev/${field}`;

/** With those that keep a pod waiting that cannot do without what it asks for. */
export function withGates<T extends { schedulingGates?: { name: string }[] }>(spec: T): T {
  const { schedulingGates = [] } = spec;
  const missing = foreignFields(spec).flatMap((found) => (found.pod === undefined ? [gateOf(found)] : []));
  const gates = new Set([...schedulingGates.map(({ name }) => name), ...missing]);
  return missing.length === 0 ? spec : { ...spec, schedulingGates: [...gates].map((name) => ({ name })) };
}

function foreignFields(spec: Json): Found[] {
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

function foundInVolume(volume: Json, path: string): Found[] {
  const { sources } = (volume['projected'] ?? {}) as Json;
  return inList(sources, `${path}.projected.sources`, (source, at) => find(source, projectedRules, at));
}

function foundInContainer(container: Json, path: string): Found[] {
  return [
    ...find(container, containerRules, path),
    ...find(container['securityContext'], securityRules, `${path}.securityContext`),
    ...inList(container['volumeMounts'], `${path}.volumeMounts`, (mount, at) => find(mount, mountRules, at)),
    ...inList(container['env'], `${path}.env`, ({ valueFrom }, at) =>
      find(valueFrom, variableRules, `${at}.valueFrom`),
    ),
  ];
}

function find(owner: unknown, rules: readonly Rule[], path: string): Found[] {
  if (typeof owner !== 'object' || owner === null) return [];
  return rules.flatMap((rule): Found[] => {
    const value = (owner as Json)[rule.field];
    if (isEmpty(value) || (rule.unless ? rule.unless(value) : value === false)) return [];
    return [{ ...rule, path: `${path}.${rule.field}` }];
  });
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}

function inList(list: unknown, path: string, findIn: (item: Json, path: string) => Found[]): Found[] {
  return Array.isArray(list) ? list.flatMap((item: Json, index) => findIn(item, `${path}[${index}]`)) : [];
}
