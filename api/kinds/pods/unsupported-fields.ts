/**
 * Handles Pod fields that Gantry's nodes do not support, so that a Pod never silently runs differently than
 * specified. There are three outcomes:
 *
 * - If the pod can run without the field, the field is ignored with a warning.
 * - If the pod needs the field, the user gets a warning and the pod waits behind a scheduling gate named
 *   after the field.
 * - If the field is invalid in Gantry, or would give the pod more access to its node, the request is rejected.
 *
 * The same rules apply to a Pod and to the pod template of a workload. Every Pod field that a task does not
 * have needs a rule here, except for volume types (see pod-spec.ts).
 */
import { copyJson, isJsonObject } from '../../../lib/json.ts';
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
  /** Returns true for the harmless values of this unsupported field. By default, only `false` and empty values are. */
  unless?: (value: unknown) => boolean;
  /** True if tasks have the field too, and only some of its values are unsupported. */
  inTasks?: true;
  /** A field of the same parent. If it has a value, the rule does not apply. */
  supportedWith?: string;
}

const isLinux = (value: unknown): boolean => (value as Json)['name'] === 'linux';
const isNotOfType =
  (type: string) =>
  (value: unknown): boolean =>
    (value as Json)['type'] !== type;
const noSeLinux = 'Gantry does not apply SELinux labels';
const noResourceClaims = 'dynamic resource allocation is not supported';

const podRules: readonly Rule[] = [
  // Charts often leave the name empty, which is the same as leaving it out.
  { field: 'runtimeClassName', because: 'it is empty', pod: 'runs', supportedWith: 'runtimeClassName' },
  {
    field: 'overhead',
    because: 'it requires runtimeClassName',
    supportedWith: 'runtimeClassName',
    pod: 'runs',
  },
  { field: 'resourceClaims', because: noResourceClaims },
  { field: 'os', because: 'only Linux nodes are supported', unless: isLinux },
];

const securityRules: readonly Rule[] = [
  {
    field: 'appArmorProfile',
    because: 'Localhost AppArmor profiles are not supported',
    unless: isNotOfType('Localhost'),
  },
  {
    field: 'appArmorProfile',
    because: 'Gantry does not apply AppArmor profiles',
    unless: isNotOfType('RuntimeDefault'),
    pod: 'runs',
  },
  { field: 'seLinuxOptions', because: noSeLinux, pod: 'runs' },
  { field: 'seLinuxChangePolicy', because: noSeLinux, pod: 'runs' },
  { field: 'windowsOptions', because: 'only Linux nodes are supported' },
];

const containerRules: readonly Rule[] = [
  { field: 'volumeDevices', because: 'raw block volumes are not supported' },
  { field: 'restartPolicyRules', because: 'per-container restart rules are not supported', pod: 'runs' },
];
const resourceRules: readonly Rule[] = [{ field: 'claims', because: noResourceClaims, pod: 'runs' }];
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
  {
    field: 'podCertificate',
    because: `the only supported signer is ${serviceSigner}`,
    unless: isOwnSigner,
    inTasks: true,
  },
  {
    field: 'clusterTrustBundle',
    because: `the only supported signer is ${serviceSigner}`,
    unless: (value) => (value as Json)['optional'] === true || isOwnSigner(value),
    inTasks: true,
  },
];
const noBundleObjects = 'ClusterTrustBundle objects are not supported; select the bundle by signerName only';
const trustBundleRules: readonly Rule[] = [
  { field: 'name', because: noBundleObjects, pod: 'runs' },
  { field: 'labelSelector', because: noBundleObjects, pod: 'runs' },
];
const certificateRules: readonly Rule[] = [
  { field: 'userAnnotations', because: `the signer ${serviceSigner} takes no annotations`, pod: 'runs' },
];

const inContainers = (path: string): string[] =>
  ['containers', 'initContainers', 'ephemeralContainers'].map((list) => `${list}${path}`);

/** Maps paths in a pod spec to the rules for the objects there. A path through a list covers each of its items. */
const rulesByPlace: readonly [places: string[], rules: readonly Rule[]][] = [
  [[''], podRules],
  [['securityContext', ...inContainers('.securityContext')], securityRules],
  [['volumes.projected.sources'], projectedRules],
  [['volumes.projected.sources.clusterTrustBundle'], trustBundleRules],
  [['volumes.projected.sources.podCertificate'], certificateRules],
  [['containers', 'ephemeralContainers'], mainContainerRules],
  [inContainers(''), containerRules],
  [['resources', ...inContainers('.resources')], resourceRules],
  [inContainers('.env.valueFrom'), variableRules],
];

/** An unsupported field that a spec uses, with its field path. */
interface UnsupportedField extends Rule {
  path: string;
}

/**
 * Returns a Forbidden cause for each unsupported field that must be rejected. Returns an empty list if the
 * spec is acceptable. `specPath` is the field path of the spec in its object.
 */
export function forbiddenFieldCauses(spec: Json, specPath: string): Cause[] {
  return unsupportedFields(spec, specPath).flatMap(({ path, because, pod }) =>
    pod === 'refused' ? [forbidden(path, because)] : [],
  );
}

/** Returns an API warning for each unsupported field that is accepted but has no effect. */
export function fieldsWithoutEffect(spec: Json, specPath: string): string[] {
  return unsupportedFields(spec, specPath).flatMap((found) => {
    const { path, because, pod } = found;
    if (pod === 'refused') return [];
    const end =
      pod === 'runs' || path.includes('.ephemeralContainers[')
        ? ''
        : `; the pod will not be scheduled until you remove its scheduling gate ${gateOf(found)}`;
    return [`${path}: has no effect: ${because}${end}`];
  });
}

/** The scheduling gate of a Pod that needs an unsupported field. The field's name ends the key. */
const gatePrefix = 'unsupported.gantry.dev/';
const gateOf = ({ field }: Rule): string => gatePrefix + field;

/**
 * Keeps a pod Pending if it needs a field that Gantry does not support, so that the pod never runs
 * differently than specified. Returns the spec with one scheduling gate added for each such field, named
 * `unsupported.gantry.dev/<field>`.
 */
export function withUnsupportedFieldGates<T extends { schedulingGates?: { name: string }[] }>(spec: T): T {
  const { schedulingGates = [] } = spec;
  const missing = unsupportedFields(spec, 'spec').flatMap((found) =>
    found.pod === undefined ? [gateOf(found)] : [],
  );
  const gates = new Set([...schedulingGates.map(({ name }) => name), ...missing]);
  return missing.length === 0 ? spec : { ...spec, schedulingGates: [...gates].map((name) => ({ name })) };
}

/** Returns a copy of the pod spec without the fields that tasks do not have, whatever their values. */
export function withoutUnsupportedFields(spec: Json): Json {
  const copy = copyJson(spec);
  const rules = applicableRules(copy, 'spec');
  for (const { owner, parent, rule } of rules) {
    if (!rule.inTasks) delete owner[rule.field];
    // Keep a variable whose only source is unsupported, but without a source, so that it remains valid.
    if (variableRules.includes(rule) && isEmpty(owner)) delete parent['valueFrom'];
  }
  return copy;
}

function unsupportedFields(spec: Json, specPath: string): UnsupportedField[] {
  return applicableRules(spec, specPath).flatMap(({ owner, path, rule }): UnsupportedField[] => {
    const value = owner[rule.field];
    if (isEmpty(value) || (rule.unless ? rule.unless(value) : value === false)) return [];
    return [{ ...rule, path: `${path}.${rule.field}` }];
  });
}

/** `rulesByPlace` as a tree, so that one walk over a spec finds all rules. */
interface Place {
  rules: Rule[];
  inner: Map<string, Place>;
}

const specPlace: Place = { rules: [], inner: new Map() };
for (const [paths, rules] of rulesByPlace)
  for (const path of paths)
    path
      .split('.')
      .filter(Boolean)
      .reduce(innerPlace, specPlace)
      .rules.push(...rules);

function innerPlace({ inner }: Place, field: string): Place {
  if (!inner.has(field)) inner.set(field, { rules: [], inner: new Map() });
  return inner.get(field)!;
}

/** A rule whose field is set in `owner`, which is an object within `parent` and has the field path `path`. */
interface Match {
  owner: Json;
  parent: Json;
  path: string;
  rule: Rule;
}

function applicableRules(spec: Json, specPath: string): Match[] {
  const matches: Match[] = [];
  const visit = (
    { rules, inner }: Place,
    owner: unknown,
    { parent, path }: Pick<Match, 'parent' | 'path'>,
  ): void => {
    if (!isJsonObject(owner)) return;
    for (const rule of rules)
      if (Object.hasOwn(owner, rule.field) && !(rule.supportedWith && owner[rule.supportedWith]))
        matches.push({ owner, parent, path, rule });
    inner.forEach((place, field) => {
      const member = owner[field];
      if (Array.isArray(member))
        for (let at = 0; at < member.length; at++)
          visit(place, member[at], { parent: owner, path: `${path}.${field}[${at}]` });
      else if (member !== undefined) visit(place, member, { parent: owner, path: `${path}.${field}` });
    });
  };
  visit(specPlace, spec, { parent: {}, path: specPath });
  return matches;
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
