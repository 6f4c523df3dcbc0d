/**
 * Spreads a job's tasks over racks and zones, just as the JobSpreading plugin spreads them over nodes. Borg
 * also spreads tasks over failure domains (EuroSys'15 section 4).
 *
 * Each rack and each zone gets a score. The one with the most tasks of the job scores 0, and one with no
 * tasks of the job scores 100. A node's score is the mean of its rack's score and its zone's score. Gangs are
 * skipped, because their tasks should run close together.
 */

import { rackLabel, zoneLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import type { Topology } from '../snapshot/topology.ts';
import { type Spread, spreadOf, vacanciesOf } from './spreading-score.ts';

interface Level {
  topology: Topology;
  /** The number of the job's tasks in each topology domain, such as each rack. */
  holders: Spread;
  /**
   * The precomputed score of each topology domain (such as a rack), so that scoring a node is a single
   * lookup. The domain that has the most of the job's tasks scores 0, and a domain that has none scores 1.
   * Index 0 is for nodes that are in no domain. The domains follow from index 1.
   */
  domainScores: Float64Array;
}

export const domainSpreading = {
  name: 'DomainSpreading',

  preScore(task, snapshot) {
    const { job } = task;
    if (job === undefined || snapshot.tasksOfJob(job).most === 0) return undefined;
    const levels = levelsFor(task, snapshot).map((topology): Level => {
      const holders = spreadOf(task, job, (key) => snapshot.tasksOfJobIn(key, topology));
      return { topology, holders, domainScores: domainScoresOf(topology, holders) };
    });
    return levels.length === 0 ? undefined : levels;
  },

  score(levels, { size }, scores) {
    for (let slot = 0; slot < size; slot++) scores[slot] = scoreAt(levels, slot);
  },

  explainScore: (levels, _snapshot, slot) =>
    levels
      .map(({ topology, holders }) => {
        const { counts, most } = holders.same;
        const count = counts.get(topology.domainOf[slot]!) ?? 0;
        return `the job has ${count} of its tasks in the same ${topology.key} as this node (fewer is better; the highest count in any topology domain is ${most})`;
      })
      .join('; '),

  scoreSlot: (levels, _snapshot, slot) => scoreAt(levels, slot),

  domainsFor: levelsFor,
} satisfies Plugin<never, readonly Level[]>;

const nothing: readonly Topology[] = [];

/**
 * Returns the topologies over which to spread the job's tasks: racks, zones or both. A topology is included
 * only if it has more than one domain.
 */
function levelsFor({ job, gang }: SchedulingTask, snapshot: Snapshot): readonly Topology[] {
  if (job === undefined || gang) return nothing;
  return [rackLabel, zoneLabel]
    .map((key) => snapshot.topology(key))
    .filter(({ members }) => members.length > 1);
}

function domainScoresOf({ members }: Topology, spread: Spread): Float64Array {
  const room = new Float64Array(members.length + 1).fill(1);
  for (const domain of spread.all.counts.keys())
    room[domain + 1] = vacanciesOf(spread, domain) / spread.same.most;
  return room;
}

function scoreAt(levels: readonly Level[], slot: number): number {
  let sum = 0;
  for (const { topology, domainScores } of levels) sum += domainScores[topology.domainOf[slot]! + 1]!;
  return (100 * sum) / levels.length;
}
