/**
 * The template of pods, which all workloads of Kubernetes have, its defaults, and the rules of their selectors.
 */
import { isDeepStrictEqual } from 'node:util';
import type { TObject, TSchema } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { type LabelSelector, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { withClaims } from '../jobs/claim-names.ts';
import type { Identity } from '../jobs/task-identity.ts';
import { defaultPodSpec } from '../pods/pod-defaults.ts';
import { type Pod, podSchema } from '../pods/pod-schema.ts';
import { asTaskSpec } from '../pods/pod-view.ts';
import { validateSelector } from '../selector-rules.ts';
import { closedObject, labelSelectorShape, objectMetaShape, withDefault } from '../shapes.ts';
import { defaultTemplateSpec, type TemplateSpec, validateTemplateSpec } from '../tasks/task-spec.ts';

const { spec: podSpecSchema } = (podSchema as TObject).properties as { spec: TSchema };

export const podTemplateShape = closedObject(
  { metadata: withDefault(objectMetaShape, {}), spec: podSpecSchema },
  { description: 'The template of every pod.' },
);

export interface PodTemplate {
  metadata: Partial<Pod['metadata']>;
  spec: Pod['spec'];
}

export const selectorShape = labelSelectorShape;

/** As Kubernetes fills a template in, so that what was applied is found unchanged. */
export function defaultPodTemplate({ metadata, spec }: PodTemplate): void {
  // Go clients write null where nothing is said.
  delete metadata.creationTimestamp;
  spec.restartPolicy ??= 'Always';
  defaultPodSpec(spec);
  defaultTemplateSpec(spec as unknown as TemplateSpec);
}

interface Selecting {
  kind: string;
  spec: { selector: LabelSelector; template: PodTemplate };
}

/** The rules of selectors: they find the pods of the template, and stay. */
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

/** The rules of pods, for those that are made of the template. */
export function templateCauses({
  spec,
}: {
  spec: Pick<Identity, 'volumeClaimTemplates'> & { template: PodTemplate };
}): Cause[] {
  const taskSpec = asTaskSpec(spec.template.spec) as TemplateSpec;
  return validateTemplateSpec(withClaims(taskSpec, spec), 'spec.template.spec');
}

/**
 * The same for workloads that are stored as Kubernetes would store them: what it lets in, and no node here can do, is
 * said when a pod is made. A template that is there may stay.
 */
export function podTemplateCauses(workload: Templated, old?: Templated): Cause[] {
  const { template } = workload.spec;
  if (old && isDeepStrictEqual(template, old.spec.template)) return [];
  return templateCauses({ spec: { template: { ...template, spec: withoutOwnRules(template.spec) } } });
}

interface Templated {
  spec: { template: PodTemplate };
}

/** Nothing in it breaks a rule that only nodes of Gantry have. */
function withoutOwnRules(spec: Pod['spec']): Pod['spec'] {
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
    // Any two that differ still do.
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

/** Services never end: what of Kubernetes' kinds is none has a controller that ends. */
export function alwaysRestarts({ spec }: { spec: { template: PodTemplate } }): Cause[] {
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
