/**
 * StatefulSet (apps/v1): pods with stable names (`db-0`, `db-1`, …) and their own volumes. For each
 * StatefulSet, controllers/workloads/stateful-set maintains a Gantry Job that runs the pods. The Job's `spec.identity`
 * provides the stable names and volumes. The controller also maintains one ControllerRevision for each
 * revision.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import type { Condition } from '../../meta/conditions.ts';
import { formatLabelSelector, type LabelSelector } from '../../meta/label-selector.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { forbidden, requiredValue, unsupported } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { claimRetentionFields, claimTemplateCauses, type Identity } from '../jobs/stable-identity.ts';
import { defaultRunPolicy, names, runPolicyAnnotation } from '../names.ts';
import {
  closedObject,
  count,
  intOrPercent,
  list,
  objectMetaShape,
  objectShape,
  oneOf,
  optional,
  text,
  withDefault,
} from '../shapes.ts';
import { claimStatusShape } from '../storage/persistent-volume-claim.ts';
import { withoutSizes } from '../storage/volume-size.ts';
import { claimSpecShape } from '../tasks/claim-spec.ts';
import { runPolicies } from '../tasks/run-policy.ts';
import { availabilityFields, conditionsOfWorkload, podColumnsOf, updateTypeShape } from './columns.ts';
import {
  defaultPodTemplate,
  type PodTemplate,
  podTemplateShape,
  restartPolicyCauses,
  selectorCauses,
  selectorShape,
  templateCauses,
} from './pod-template.ts';
import { replicaFields, replicaScale } from './replicas.ts';

export interface StatefulSet extends KubeObject {
  spec: {
    replicas: number;
    selector: LabelSelector;
    template: PodTemplate;
    serviceName?: string;
    podManagementPolicy: 'OrderedReady' | 'Parallel';
    volumeClaimTemplates?: NonNullable<Identity['volumeClaimTemplates']>;
    persistentVolumeClaimRetentionPolicy: Identity['claimRetention'];
    updateStrategy: {
      type: 'RollingUpdate' | 'OnDelete';
      rollingUpdate?: { partition?: number; maxUnavailable?: number | string };
    };
    ordinals?: { start?: number };
    minReadySeconds?: number;
    revisionHistoryLimit: number;
  };
  status: {
    observedGeneration?: number;
    replicas: number;
    readyReplicas?: number;
    availableReplicas?: number;
    currentReplicas?: number;
    updatedReplicas?: number;
    currentRevision?: string;
    updateRevision?: string;
    collisionCount?: number;
    conditions?: Condition[];
  };
}

const description = 'A StatefulSet runs pods that keep their names and volumes when they are replaced.';

/** The schema of a volume claim template, which is written like a complete PersistentVolumeClaim. */
const claimShape = closedObject({
  apiVersion: withDefault(text('v1'), 'v1'),
  kind: withDefault(text('PersistentVolumeClaim'), 'PersistentVolumeClaim'),
  metadata: objectMetaShape,
  spec: claimSpecShape,
  status: claimStatusShape,
});

export const statefulSetKind = defineKind<StatefulSet>({
  ...names.StatefulSet,
  description,
  schema: objectShape(
    names.StatefulSet,
    {
      spec: closedObject({
        ...replicaFields,
        selector: selectorShape,
        template: podTemplateShape,
        serviceName: optional(text('The headless Service under whose domain the pods get their DNS names.')),
        podManagementPolicy: withDefault(
          oneOf(
            ['OrderedReady', 'Parallel'],
            'With OrderedReady, pods start one at a time from the lowest ordinal and terminate from the highest. With Parallel, they do not wait for each other.',
          ),
          'OrderedReady',
        ),
        volumeClaimTemplates: optional(
          list(
            claimShape,
            'Templates for the PersistentVolumeClaims of each pod. The claims are named <template name>-<pod name> and are retained when the pod is replaced.',
          ),
        ),
        persistentVolumeClaimRetentionPolicy: withDefault(closedObject(claimRetentionFields), {}),
        updateStrategy: withDefault(
          closedObject({
            type: updateTypeShape,
            rollingUpdate: optional(
              closedObject({
                partition: optional(
                  count('Pods with an ordinal below this value are not updated. Defaults to 0.'),
                ),
                maxUnavailable: optional(
                  intOrPercent(
                    'The number or percentage of pods that may be unavailable during an update. Defaults to 1.',
                  ),
                ),
              }),
            ),
          }),
          {},
        ),
        ordinals: optional(
          closedObject({ start: optional(count('The ordinal of the first pod. Defaults to 0.')) }),
        ),
        revisionHistoryLimit: withDefault(count('The number of old revisions to retain for rollback.'), 10),
      }),
      status: withDefault(
        closedObject({
          ...availabilityFields,
          replicas: withDefault(availabilityFields.replicas, 0),
          currentReplicas: optional(count('The number of pods at currentRevision.')),
          updatedReplicas: optional(count('The number of pods at updateRevision.')),
          currentRevision: optional(text('The ControllerRevision that pods are being updated from.')),
          updateRevision: optional(text('The ControllerRevision that pods are being updated to.')),
          collisionCount: optional(count('The number of name collisions between revisions.')),
          conditions: optional(conditionsOfWorkload),
        }),
        {},
      ),
    },
    description,
  ),
  statusSubresource: true,
  scale: {
    ...replicaScale,
    selector: ({ spec }) => formatLabelSelector(spec.selector),
    withReplicas: (set, replicas) => ({ ...set, spec: { ...set.spec, replicas } }),
  },
  columns: [
    nameColumn,
    textColumn(
      'Ready',
      'The number of ready pods, out of the desired number.',
      ({ spec, status }) => `${status.readyReplicas ?? 0}/${spec.replicas}`,
    ),
    ageColumn,
    ...podColumnsOf<StatefulSet>().filter(({ name }) => name !== 'Selector'),
  ],
  strategy: {
    // The name is limited to 52 characters because it appears, with a suffix, in pod label values.
    nameError: (name) => dnsLabelError(name, 52),
    applyDefaults: ({ spec }) => {
      defaultPodTemplate(spec.template);
      const { updateStrategy } = spec;
      if (updateStrategy.type === 'RollingUpdate')
        updateStrategy.rollingUpdate = { partition: 0, ...updateStrategy.rollingUpdate };
    },
    validate: (set, old) =>
      unnamedClaimCauses(set) ?? [
        ...selectorCauses(set),
        ...restartPolicyCauses(set),
        ...templateCauses(set, old?.spec.template),
        ...ownCauses(set),
        ...runPolicyCauses(set, old),
        ...claimTemplateCauses(set.spec.volumeClaimTemplates, 'spec'),
        ...(old ? changeCauses(set, old) : []),
      ],
  },
});

/** The other checks treat each claim template as a volume, and need its name. */
function unnamedClaimCauses({ spec }: StatefulSet): Cause[] | undefined {
  const index = spec.volumeClaimTemplates?.findIndex(({ metadata }) => metadata.name === undefined) ?? -1;
  return index < 0 ? undefined : [requiredValue(`spec.volumeClaimTemplates[${index}].metadata.name`)];
}

function ownCauses({ spec: { updateStrategy, serviceName, template } }: StatefulSet): Cause[] {
  const causes: Cause[] = [];
  const { type, rollingUpdate } = updateStrategy;
  if (type === 'OnDelete' && rollingUpdate)
    causes.push({
      field: 'spec.updateStrategy.rollingUpdate',
      message: `Invalid value: ${JSON.stringify(rollingUpdate)}: only allowed for updateStrategy 'RollingUpdate'`,
    });
  const problem = serviceName ? dnsLabelError(serviceName) : undefined;
  if (problem) causes.push({ field: 'spec.serviceName', message: problem });
  if (template.spec['activeDeadlineSeconds'] !== undefined)
    causes.push(
      forbidden(
        'spec.template.spec.activeDeadlineSeconds',
        'activeDeadlineSeconds in StatefulSet is not Supported',
      ),
    );
  return causes;
}

/**
 * Validates a StatefulSet's `gantry.dev/run-policy` annotation (AtLeastOnce or AtMostOnce). The annotation is
 * immutable, like the `runPolicy` field of a Gantry Job.
 */
function runPolicyCauses({ metadata }: StatefulSet, old: StatefulSet | undefined): Cause[] {
  const policyOf = (annotations: Record<string, string> = {}) =>
    annotations[runPolicyAnnotation] ?? defaultRunPolicy;
  const field = `metadata.annotations[${runPolicyAnnotation}]`;
  const policy = policyOf(metadata.annotations);
  if (old && policy !== policyOf(old.metadata.annotations))
    return [forbidden(field, 'cannot be changed: create a new StatefulSet')];
  return old || (runPolicies as readonly string[]).includes(policy)
    ? []
    : [unsupported(field, policy, runPolicies)];
}

const changeable = [
  'replicas',
  'ordinals',
  'template',
  'updateStrategy',
  'revisionHistoryLimit',
  'persistentVolumeClaimRetentionPolicy',
  'minReadySeconds',
] as const;

function changeCauses({ spec }: StatefulSet, { spec: old }: StatefulSet): Cause[] {
  const before = Object.fromEntries(changeable.map((field) => [field, spec[field]]));
  const fixed = (one: StatefulSet['spec']): unknown =>
    JSON.parse(JSON.stringify({ ...one, volumeClaimTemplates: withoutSizes(one.volumeClaimTemplates) }));
  if (isDeepStrictEqual(fixed(spec), fixed({ ...old, ...before }))) return [];
  const quoted = changeable.map((field) => `'${field}'`);
  const named = `${quoted.slice(0, -1).join(', ')} and ${quoted.at(-1)}`;
  const message = `Forbidden: updates to statefulset spec for fields other than ${named} are forbidden`;
  return [{ field: 'spec', message, reason: 'FieldValueForbidden' }];
}
