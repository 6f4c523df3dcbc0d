/**
 * The informer index of tasks by node name. Controllers share their caches, and an index replaces any earlier
 * one of the same name, so every controller that uses this index must register this definition.
 */
import type { Task } from './task.ts';

export const nodeIndex = 'node';

export function nodeIndexKeys({ spec }: Task): string[] {
  return spec.nodeName === undefined ? [] : [spec.nodeName];
}
