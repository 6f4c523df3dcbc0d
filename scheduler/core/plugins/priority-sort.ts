/**
 * Sorts the queue by highest priority, then oldest task, then name. Within a priority, tasks with very many
 * selector requirements come last, so that they do not delay the others. The order is total, so scheduling is
 * deterministic.
 */
import type { Plugin } from '../plugin.ts';

export const prioritySort = {
  name: 'PrioritySort',

  queueSort(left, right) {
    if (left.priority !== right.priority) return right.priority - left.priority;
    if (left.isComplex !== right.isComplex) return left.isComplex ? 1 : -1;
    if (left.created !== right.created) return left.created < right.created ? -1 : 1;
    if (left.key === right.key) return 0;
    return left.key < right.key ? -1 : 1;
  },
} satisfies Plugin;
