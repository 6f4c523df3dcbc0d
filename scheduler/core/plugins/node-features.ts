/** Keeps a task with task-level resources off the nodes whose agent is too old to enforce them. */
import { feasible, type Plugin } from '../plugin.ts';

export const nodeFeatures = {
  name: 'NodeFeatures',
  readsNodeFactsOnly: true,

  preFilter: ({ hasTaskResources }) => (hasTaskResources ? {} : undefined),

  filter(_state, { size, ignoresTaskResources }, { column, mark }) {
    for (let slot = 0; slot < size; slot++) {
      if (ignoresTaskResources[slot] && column[slot] === feasible) column[slot] = mark;
    }
  },

  admits: (_state, { ignoresTaskResources }, slot) => !ignoresTaskResources[slot],

  explain: () => [{ reason: 'with an agent that is too old for task-level resources' }],

  hint: (event, _task, { ignoresTaskResources }) =>
    (event.type === 'NodeAdded' || (event.type === 'NodeChanged' && event.changes.has('allocatable'))) &&
    !ignoresTaskResources[event.slot],
} satisfies Plugin<object>;
