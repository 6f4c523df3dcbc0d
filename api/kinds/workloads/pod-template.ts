/** The pod template shared by all Kubernetes workload kinds, and its validation. */
import { isDeepStrictEqual } from 'node:util';
import type { TObject, TSchema } from 'typebox';
import { sameJson } from '../../../lib/json.ts';
import type { Cause } from '../../meta/api-error.ts';
import { type LabelSelector, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { controllerOf, type KubeObject } from '../../meta/object-meta.ts';
import { forbidden, unsupported } from '../causes.ts';
import { rules } from '../field-rules.ts';
import { withClaims } from '../jobs/claim-names.ts';
import type { Identity } from '../jobs/stable-identity.ts';
import { podSchema } from '../pods/pod-schema.ts';
import { asTaskSpec } from '../pods/pod-spec.ts';
import type { Pod, PodSpec } from '../pods/pod-types.ts';
import { annotationCauses, annotationRules } from '../pods/validation/metadata-rules.ts';
import { podSpecCauses } from '../pods/validation/spec-rules.ts';
import { describedObject, labelSelectorShape, objectMetaShape, withDefault } from '../shapes.ts';
import type { TemplateSpec } from '../tasks/task-spec.ts';
import { labels as labelRules, labelSelectorCauses } from '../value-rules.ts';

const { spec: podSpecSchema } = (podSchema as TObject).properties as { spec: TSchema };

export const podTemplateShape = describedObject('The template from which pods are created.', {
  metadata: withDefault(objectMetaShape, {}),
  spec: podSpecSchema,
});

export interface PodTemplate {
  metadata: Partial<Pod['metadata']>;
  spec: Pod['spec'];
}

export const selectorShape = labelSelectorShape;

interface Selecting {
  kind: string;
  spec: { selector: LabelSelector; template: PodTemplate };
}

/** Checks that the selector is valid, matches the template's labels and has not changed. */
export function selectorCauses({ kind, spec }: Selecting, old?: Selecting): Cause[] {
  const { selector, template } = spec;
  const causes = labelSelectorCauses(selector, 'spec.selector');
  if (causes.length > 0) return causes;
  const isEmpty =
    Object.keys(selector.matchLabels ?? {}).length + (selector.matchExpressions ?? []).length === 0;
  if (isEmpty)
    causes.push({
      field: 'spec.selector',
      message: `Invalid value: {}: empty selector is invalid for ${kind.toLowerCase()}`,
    });
  else causes.push(...labelCauses(selector, template));
  if (old && !isDeepStrictEqual(selector, old.spec.selector))
    causes.push({
      field: 'spec.selector',
      message: `Invalid value: ${JSON.stringify(selector)}: field is immutable`,
    });
  return causes;
}

export function labelCauses(selector: LabelSelector, { metadata: { labels = {} } }: PodTemplate): Cause[] {
  if (matchesLabels(requirementsOf(selector), labels)) return [];
  const message = `Invalid value: ${JSON.stringify(labels)}: \`selector\` does not match template \`labels\``;
  return [{ field: 'spec.template.metadata.labels', message }];
}

export type ClaimingSpec = Pick<Identity, 'volumeClaimTemplates'> & { template: PodTemplate };

/**
 * Returns the task spec of a workload's pods, for validation. The volumes of the template keep their indexes, so
 * that errors have the right field path.
 */
export function taskSpecOf(spec: ClaimingSpec): TemplateSpec {
  const taskSpec = asTaskSpec(spec.template.spec) as TemplateSpec;
  const { volumes: claims = [] } = withClaims<Pick<TemplateSpec, 'volumes'>>({}, spec);
  const own = (taskSpec.volumes ?? []).map(
    (volume) => claims.find(({ name }) => name === volume.name) ?? volume,
  );
  return { ...taskSpec, volumes: [...new Set([...own, ...claims])] };
}

const templateMetadataCauses = rules<PodTemplate['metadata']>({
  labels: labelRules,
  annotations: annotationRules,
});

/**
 * Validates a template as Kubernetes does. Admission warns about the other values for which Gantry would refuse the
 * pods. `field` is the path of the template.
 */
export function templateCauses(template: PodTemplate, field: string): Cause[] {
  const spec = template.spec as PodSpec;
  const causes = [
    // Kubernetes leaves `metadata` out of these paths.
    ...templateMetadataCauses(template.metadata, field),
    ...annotationCauses(template, field),
    ...podSpecCauses(spec, `${field}.spec`),
  ];
  if (spec.ephemeralContainers?.length)
    causes.push(
      forbidden(`${field}.spec.ephemeralContainers`, 'ephemeral containers not allowed in pod template'),
    );
  return causes;
}

interface Templated extends KubeObject {
  spec: { template: PodTemplate };
}

/**
 * Whether the template was accepted before, and may therefore break a rule that is newer than the workload. That
 * includes the copies that controllers make for ReplicaSets and Jobs.
 */
function isKnown(workload: Templated, old: Templated | undefined): boolean {
  const isCopy = ['Deployment', 'CronJob'].includes(controllerOf(workload)?.kind ?? '');
  return isCopy || sameJson(workload.spec.template, old?.spec.template);
}

export function podTemplateCauses(workload: Templated, old?: Templated): Cause[] {
  return isKnown(workload, old) ? [] : templateCauses(workload.spec.template, 'spec.template');
}

/** The pods of every workload except a Job run until they are deleted. */
export function longRunningCauses(workload: Templated, old?: Templated): Cause[] {
  if (isKnown(workload, old)) return [];
  const { kind, spec } = workload;
  const { restartPolicy = '', activeDeadlineSeconds } = spec.template.spec;
  const causes =
    restartPolicy === 'Always'
      ? []
      : [unsupported('spec.template.spec.restartPolicy', restartPolicy, ['Always'])];
  if (activeDeadlineSeconds !== undefined)
    causes.push(
      forbidden(
        'spec.template.spec.activeDeadlineSeconds',
        `activeDeadlineSeconds in ${kind} is not Supported`,
      ),
    );
  return causes;
}
