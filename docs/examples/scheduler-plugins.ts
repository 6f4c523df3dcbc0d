/**
 * Custom scheduler plugins, loaded by scheduler-profile.yaml. Each plugin depends only on the task and node
 * passed to it. Outside this repository, import the type from 'gantry'.
 */
import type { SchedulerPlugin } from '../../client/scheduler-plugin.ts';

/** Restricts tasks with the label `licence` to nodes that have that licence. */
const licences: SchedulerPlugin = {
  name: 'Licences',
  filter({ labels: { licence } }, node) {
    if (licence === undefined) return undefined;
    return node.labels[`licences/${licence}`] === undefined ? `without a licence for ${licence}` : undefined;
  },
};

/** Prefers solar-powered nodes among the feasible ones. */
const sunny: SchedulerPlugin = {
  name: 'Sunny',
  weight: 5,
  score: (_task, node) => (node.labels['energy'] === 'solar' ? 100 : 0),
};

/** Reserves a tenth of each node's CPU for tasks with a priority of 200,000 or more. */
const headroom: SchedulerPlugin = {
  name: 'Headroom',
  readsFree: true,
  filter({ requests, priority }, { allocatable, free }) {
    const left = (free?.['cpu'] ?? 0) - (requests['cpu'] ?? 0);
    return priority < 200_000 && left < (allocatable['cpu'] ?? 0) / 10
      ? 'keeps a tenth of its cpu'
      : undefined;
  },
};

export default [licences, sunny, headroom];
