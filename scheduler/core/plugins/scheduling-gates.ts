/** Keeps a task out of the queue while it has scheduling gates (kube-scheduler's SchedulingGates). */
import type { Plugin } from '../plugin.ts';

export const schedulingGates = {
  name: 'SchedulingGates',

  preEnqueue: ({ gates = [] }) =>
    gates.length === 0 ? undefined : `blocked by scheduling gates: ${gates.join(', ')}`,
} satisfies Plugin;
