/** The pod template shared by all Kubernetes workload kinds, with its defaults and selector validation. */
import { isDeepStrictEqual } from 'node:util';
import type { TObject, TSchema } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { type LabelSelector, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { withClaims } from '../jobs/claim-names.ts';
import type { Identity } from '../jobs/stable-identity.ts';
import { defaultPodSpec } from '../pods/pod-defaults.ts';
import { type Pod, podSchema } from '../pods/pod-schema.ts';
import { asTaskSpec } from '../pods/pod-spec.ts';
import { validateSelector } from '../selector-rules.ts';
import { closedObject, labelSelectorShape, objectMetaShape, withDefault } from '../shapes.ts';
import { withoutHostAccess } from '../tasks/host-access.ts';
import { defaultTemplateSpec, type TemplateSpec, validateTemplateSpec } from '../tasks/task-spec.ts';

const { spec: podSpecSchema } = (podSchema as TObject).properties as { spec: TSchema };

export const podTemplateShape = closedObject(
  { metadata: withDefault(objectMetaShape, {}), spec: podSpecSchema },
  { description: 'The template from which pods are created.' },
);

export interface PodTemplate {
  metadata: Partial<Pod['metadata']>;
  spec: Pod['spec'];
}

export const selectorShape = labelSelectorShape;

/** Applies the same template defaults as Kubernetes, so that reapplying a manifest shows no changes. */
export function defaultPodTemplate({ metadata, spec }: PodTemplate): void {
  // Go clients send null for an unset creationTimestamp.
  delete metadata.creationTimestamp;
  spec.restartPolicy ??= 'Always';
  defaultPodSpec(spec);
  defaultTemplateSpec(spec as TemplateSpec);
}

interface Selecting {
  kind: string;
  spec: { selector: LabelSelector; template: PodTemplate };
}

/** Checks that the selector is valid, matches the template's labels and has not changed. */
export function selectorCauses({ kind, spec }: Selecting, old?: Selecting): Cause[] {
  const { selector, template } = spec;
  const causes = validateSelector(selector, 'spec.selector');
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

/**
 * Validates a template by the rules that apply to the pods created from it. `old` is the stored template. It
 * may have invalid host access fields, which must not block other changes to the workload.
 */
export function templateCauses({ spec }: { spec: ClaimingSpec }, old?: PodTemplate): Cause[] {
  const taskSpec = taskSpecOf(spec);
  const checked = isDeepStrictEqual(spec.template.spec, old?.spec) ? withoutHostAccess(taskSpec) : taskSpec;
  return validateTemplateSpec(checked, 'spec.template.spec');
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

/**
 * Validates a template as leniently as Kubernetes does. Admission warns about the values for which Gantry
 * would reject the pods. An unchanged template is always accepted.
 */
export function podTemplateCauses(workload: Templated, old?: Templated): Cause[] {
  const { template } = workload.spec;
  if (old && isDeepStrictEqual(template, old.spec.template)) return [];
  return templateCauses({
    spec: { template: { ...template, spec: withoutGantryOnlyChecks(template.spec) } },
  });
}

interface Templated {
  spec: { template: PodTemplate };
}

/**
 * Returns a copy of the pod spec that is used only for validation, and is never stored. Gantry should accept
 * any workload template that Kubernetes accepts, but Gantry's validator is stricter about some fields, such
 * as `workingDir`. The copy has those fields removed or replaced with valid values. The real values are
 * checked later, when a pod is created.
 */
function withoutGantryOnlyChecks(spec: Pod['spec']): Pod['spec'] {
  const lenient = ({
    workingDir: _,
    image,
    securityContext,
    volumeMounts,
    ...rest
  }: Container): Container => ({
    ...rest,
    ...(image === undefined ? {} : { image: image.trim() }),
    ...(securityContext ? { securityContext: { ...securityContext, capabilities: undefined } } : {}),
    // Kubernetes accepts mount paths that Gantry's validator rejects, so validate a hex-encoded substitute
    // for each path. A substitute is always valid. Equal paths get equal substitutes, so duplicates are
    // still reported.
    volumeMounts: volumeMounts?.map((mount) => ({
      ...mount,
      mountPath: `/${Buffer.from(mount.mountPath).toString('hex')}`,
    })),
  });
  const { containers, initContainers } = spec as { containers: Container[]; initContainers?: Container[] };
  return {
    ...spec,
    containers: containers.map(lenient),
    ...(initContainers ? { initContainers: initContainers.map(lenient) } : {}),
  } as Pod['spec'];
}

interface Container {
  image?: string;
  workingDir?: string;
  securityContext?: object;
  volumeMounts?: { mountPath: string }[] | undefined;
}

/** Requires restartPolicy Always, as Kubernetes does for long-running workloads. */
export function restartPolicyCauses({ spec }: { spec: { template: PodTemplate } }): Cause[] {
  const { restartPolicy } = spec.template.spec;
  return restartPolicy === 'Always'
    ? []
    : [
        {
          field: 'spec.template.spec.restartPolicy',
          message: `Unsupported value: "${restartPolicy}": supported values: "Always"`,
          reason: 'FieldValueNotSupported',
        },
      ];
}
