/**
 * Estimates the size of the objects that a run creates. Steps share job templates, and each sub-workflow has copies
 * of its templates, so a small Workflow could otherwise fill the store and the memory of every component.
 */
import type { WorkflowDefinition } from './definition.ts';
import { jobSpecOf, stepsOf } from './workflow-state.ts';

/** The size limit for the jobs of one workflow, and also for all sub-workflows of one run with their jobs. */
export const maxRunBytes = 128 * 1024 ** 2;

const sizes = new WeakMap<object, number>();

/** Returns the size of a value as JSON. The value must not change after the first call. */
export function jsonBytes(value: object): number {
  if (!sizes.has(value)) sizes.set(value, Buffer.byteLength(JSON.stringify(value)));
  return sizes.get(value) ?? 0;
}

/** Returns the size of the job specs of all steps, in which a job template counts once for each step. */
export function expandedJobBytes(definition: WorkflowDefinition): number {
  return stepsOf(definition).reduce((sum, step) => {
    const job = jobSpecOf(definition, step);
    return sum + (job ? jsonBytes(job) : 0);
  }, 0);
}
