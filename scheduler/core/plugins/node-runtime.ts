/** Filters out the nodes that lack the runtime handler of a task's RuntimeClass. */
import { hasRuntimeHandler } from '../../../api/kinds/nodes/runtime-handlers.ts';
import { feasible, type Plugin } from '../plugin.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

function admits(handler: string, { runtimeHandlers }: Snapshot, slot: number): boolean {
  return hasRuntimeHandler(runtimeHandlers[slot], handler);
}

export const nodeRuntime = {
  name: 'NodeRuntime',
  readsNodeFactsOnly: true,

  preFilter: ({ runtimeHandler }) => runtimeHandler,

  filter(handler, snapshot, { column, mark }) {
    for (let slot = 0; slot < snapshot.size; slot++) {
      if (column[slot] === feasible && !admits(handler, snapshot, slot)) column[slot] = mark;
    }
  },

  admits,

  explain: (handler) => [{ reason: `without runtime handler ${handler}` }],

  hint: (event, { runtimeHandler = '' }, snapshot) =>
    (event.type === 'NodeAdded' || (event.type === 'NodeChanged' && event.changes.has('allocatable'))) &&
    admits(runtimeHandler, snapshot, event.slot),
} satisfies Plugin<string>;
