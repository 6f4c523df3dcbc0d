/**
 * Defines the informer index of tasks by node name. Every controller that needs this index must use this
 * definition. Controllers share their caches, so a different index with the same name would replace this one.
 */
import type { Task } from './task.ts';

export const nodeIndex = 'node';

export function nodeIndexKeys({ spec }: Task): string[] {
  return spec.nodeName === undefined ? [] : [spec.nodeName];
}
