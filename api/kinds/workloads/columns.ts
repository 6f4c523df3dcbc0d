/** Status fields, conditions and wide table columns shared by the Kubernetes workload kinds. */
import { formatLabelSelector, type LabelSelector } from '../../meta/label-selector.ts';
import { type Column, textColumn, wideOnly } from '../define-kind.ts';
import { conditionsWith } from '../kubernetes-shapes.ts';
import { count, oneOf, optional, time } from '../shapes.ts';
import type { PodTemplate } from './pod-template.ts';

export const availabilityFields = {
  observedGeneration: optional(
    count('The generation of the spec that this status describes.', { maximum: Number.MAX_SAFE_INTEGER }),
  ),
  replicas: optional(count('The number of pods that have not terminated.')),
  readyReplicas: optional(count('The number of ready pods.')),
  availableReplicas: optional(count('The number of pods that have been ready for at least minReadySeconds.')),
};

/** The update strategy type of StatefulSets and DaemonSets. */
export const updateTypeShape = oneOf(
  ['RollingUpdate', 'OnDelete'],
  'How pods are updated. With OnDelete, a pod is replaced only when it is deleted. Defaults to RollingUpdate.',
);

export const conditionsOfWorkload = conditionsWith({
  lastUpdateTime: optional(time('When the condition was last updated.')),
});

interface Workload {
  spec: { selector: LabelSelector; template: PodTemplate };
}

export function podColumnsOf<T extends Workload>(): Column<T>[] {
  return [
    ...containerColumns<T>(({ spec }) => spec.template, 1),
    selectorColumn(({ spec }) => spec.selector),
  ];
}

export function containerColumns<T>(templateOf: (object: T) => PodTemplate, priority: 0 | 1): Column<T>[] {
  const ofContainers = (object: T, field: 'name' | 'image'): string =>
    templateOf(object)
      .spec.containers.map((container) => container[field] ?? '<host>')
      .join(',');
  return [
    textColumn<T>('Containers', 'Names of the containers.', (object) => ofContainers(object, 'name')),
    textColumn<T>('Images', 'Images of the containers.', (object) => ofContainers(object, 'image')),
  ].map((column) => ({ ...column, priority }));
}

export function selectorColumn<T>(selectorOf: (object: T) => LabelSelector | undefined): Column<T> {
  return wideOnly(
    textColumn('Selector', 'Label selector of the pods.', (object) => {
      const selector = selectorOf(object);
      return selector ? formatLabelSelector(selector) : '<none>';
    }),
  );
}
