/**
 * PodTemplate (core/v1): a pod template stored for other programs to read. Gantry creates no pods from it.
 */
import { formatLabelSelector } from '../../meta/label-selector.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { objectShape } from '../shapes.ts';
import { containerColumns } from './columns.ts';
import { type PodTemplate, podTemplateShape, templateCauses } from './pod-template.ts';
import { defaultPodTemplate } from './template-defaults.ts';

export interface StoredTemplate extends KubeObject {
  template: PodTemplate;
}

const description = 'A PodTemplate stores a pod template for other programs to read.';

export const podTemplateKind = defineKind<StoredTemplate>({
  ...names.PodTemplate,
  schema: objectShape(names.PodTemplate, description, { template: podTemplateShape }),
  columns: [
    nameColumn,
    ...containerColumns<StoredTemplate>(({ template }) => template, 0),
    textColumn('Pod Labels', 'Labels of the pods.', ({ template: { metadata } }) =>
      formatLabelSelector({ matchLabels: metadata.labels ?? {} }),
    ),
  ],
  strategy: {
    applyDefaults: ({ template }, old) => defaultPodTemplate(template, old?.template),
    validate: ({ template }) => templateCauses(template, 'template'),
  },
});
