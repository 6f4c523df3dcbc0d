/** Finds the label selector for the tasks of a workload of any kind. */
import { formatLabelSelector, type LabelSelector } from '../../meta/label-selector.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { jobNameLabel } from '../jobs/job-labels.ts';

/** Returns the selector as text. A workload without `spec.selector` gets one for the Gantry Job of its name. */
export function taskSelectorOf({ metadata, spec }: AnyObject): string {
  const selector = (spec?.['selector'] ?? {}) as LabelSelector | Record<string, string>;
  // A ReplicationController's selector is a plain map of labels.
  const isMap = Object.values(selector).every((value) => typeof value === 'string');
  const text = formatLabelSelector((isMap ? { matchLabels: selector } : selector) as LabelSelector);
  return text || `${jobNameLabel}=${metadata.name}`;
}
