/**
 * The security policy that a namespace's labels impose on its tasks, and the permission needed to change
 * those labels (docs/security/pod-security.md).
 */

import {
  inheritedRolesLabel,
  maxPreviewsLabel,
  previewOfLabel,
} from '../../kinds/applications/application-names.ts';
import { inheritedPoliciesLabel, isolatedFromLabel } from '../../kinds/applications/preview-isolation.ts';
import { queueLabel, runtimeClassLabel } from '../../kinds/jobs/job-labels.ts';
import { hostNetworkLabel, imagelessLabel, securityPrefix } from '../../kinds/jobs/security-labels.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize, forbidden } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import type { User } from '../user.ts';
import type { TaskSpecLocation } from './job-specs.ts';
import {
  hostNetworkViolations,
  imagelessViolations,
  type SecurityLevel,
  securityLevels,
  securityViolations,
} from './security-level.ts';

export type Mode = 'enforce' | 'warn' | 'audit';
export type Labels = Readonly<Record<string, string>>;

const levelLabel = (mode: Mode): string => `${securityPrefix}/${mode}`;

/**
 * The security level of a namespace without an `enforce` label. It allows ordinary tasks but not privileged
 * ones (docs/design/0007).
 */
const defaultLevel: SecurityLevel = 'baseline';

const labelValues = new Map<string, readonly string[]>([
  ...(['enforce', 'warn', 'audit'] as const).map((mode) => [levelLabel(mode), securityLevels] as const),
  [hostNetworkLabel, ['allow', 'forbid']],
  [imagelessLabel, ['allow', 'forbid']],
]);

/**
 * The namespace labels that restrict what users may do in the namespace. Changing these labels requires
 * cluster-wide permission. A RoleBinding in the namespace is not enough.
 */
const protectedLabels = [
  levelLabel('enforce'),
  hostNetworkLabel,
  imagelessLabel,
  runtimeClassLabel,
  queueLabel,
];

/** The labels that give users roles and further namespaces. Even a new namespace gets them only from an administrator. */
const previewLabels = [
  maxPreviewsLabel,
  previewOfLabel,
  inheritedRolesLabel,
  inheritedPoliciesLabel,
  isolatedFromLabel,
];

export interface Rule {
  /** The rule's name as it appears in messages to users, such as `security level baseline`. */
  name: string;
  /** Text for the error message that explains how an administrator can allow a task that violates this rule. */
  advice: string;
  violations: (place: TaskSpecLocation) => Cause[];
}

/**
 * Returns the labels that set a Namespace's policy. kube-system is privileged unless it has a label, because
 * node add-ons install there (docs/design/0057).
 */
export function policyLabelsOf({ metadata: { name, labels = {} } }: AnyObject): Labels {
  return name === systemNamespace ? { [levelLabel('enforce')]: 'privileged', ...labels } : labels;
}

export function forbidsHostNetwork(labels: Labels, mode: Mode = 'enforce'): boolean {
  const labelValue = labels[hostNetworkLabel];
  return labelValue === undefined ? labels[levelLabel(mode)] === 'restricted' : labelValue === 'forbid';
}

/**
 * Returns the security rules that a namespace's labels set for a mode. Rules for `enforce` reject a task;
 * rules for `warn` and `audit` only report violations.
 */
export function rulesOf(labels: Labels, mode: Mode): Rule[] {
  const isEnforced = mode === 'enforce';
  const level = (labels[levelLabel(mode)] ?? (isEnforced ? defaultLevel : 'privileged')) as SecurityLevel;
  const ofLevel = `security level ${level}`;
  const rules: Rule[] = [
    {
      name: ofLevel,
      advice: `The level is set by the namespace label ${levelLabel('enforce')}; the level "privileged" allows everything`,
      violations: ({ spec, path }) => securityViolations(level, spec, path),
    },
  ];
  const isByLabel = labels[hostNetworkLabel] === 'forbid';
  if (forbidsHostNetwork(labels, mode) && (isEnforced || !isByLabel))
    rules.push({
      name: isByLabel ? `label ${hostNetworkLabel}=forbid` : ofLevel,
      advice: `An administrator can allow host networking with the namespace label ${hostNetworkLabel}=allow`,
      violations: ({ spec, path }) => hostNetworkViolations(spec, path),
    });
  if (isEnforced && labels[imagelessLabel] === 'forbid')
    rules.push({
      name: `label ${imagelessLabel}=forbid`,
      advice:
        'Give every container an image, or ask an administrator to remove that label from the namespace',
      violations: ({ spec, path }) => imagelessViolations(spec, path),
    });
  const requiredClass = labels[runtimeClassLabel];
  if (isEnforced && requiredClass !== undefined) rules.push(runtimeClassRule(requiredClass));
  return rules;
}

/** A spec without a class complies, because runtime-class.ts gives the required class to each new task. */
function runtimeClassRule(required: string): Rule {
  return {
    name: `label ${runtimeClassLabel}=${required}`,
    advice: 'New tasks that name no RuntimeClass get the required one',
    violations: ({ spec, path }) =>
      (spec.runtimeClassName || required) === required
        ? []
        : [
            {
              field: `${path}.runtimeClassName`,
              message: `must be ${required}`,
              reason: 'FieldValueForbidden',
            },
          ],
  };
}

/**
 * Validates the policy labels of a Namespace. Throws ApiError Invalid for an unknown value, and Forbidden if
 * a user without cluster-wide permission changes a protected label.
 */
export function admitPolicyLabels(call: Call, { metadata }: AnyObject, old?: AnyObject): void {
  const { name, labels = {} } = metadata;
  const causes = [...labelValues].flatMap(([label, values]): Cause[] => {
    const value = labels[label];
    if (value === undefined || values.includes(value)) return [];
    const message = `${JSON.stringify(value)} is not one of ${values.join(', ')}`;
    return [{ field: `metadata.labels[${label}]`, message, reason: 'FieldValueNotSupported' }];
  });
  if (!/^\d{1,4}$/.test(labels[maxPreviewsLabel] ?? '0'))
    causes.push({ field: `metadata.labels[${maxPreviewsLabel}]`, message: 'must be a number, such as 5' });
  if (causes.length > 0) throw invalidError(call.served.kind, name, causes);
  const changed = [...(old ? protectedLabels : []), ...previewLabels].find(
    (label) => labels[label] !== old?.metadata.labels?.[label],
  );
  if (changed === undefined) return;
  const { user, backend } = call;
  const verb = old ? call.verb : 'update';
  const attributes = { user, verb, group: names.Namespace.group, resource: names.Namespace.plural, name };
  if (!authorize(attributes, { of: (who: User) => backend.grants.of(who) }).allowed)
    throw forbidden(
      attributes,
      `changing the label ${changed} requires permission to ${verb} namespaces from a ClusterRoleBinding; a RoleBinding is not enough`,
    );
}
