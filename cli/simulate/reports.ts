/** Formats the text output of each `gantry sim` mode. */
import { formatTable } from '../../lib/terminal/table.ts';
import type { LiveSummary } from '../../operations/simulate/live-meter.ts';
import type { LoadStudy, PolicyRow } from '../../operations/simulate/policies.ts';
import type { Replay } from '../../operations/simulate/replay.ts';
import type { SimSummary } from '../../operations/simulate/simulate.ts';

export function summaryText(summary: SimSummary): string {
  const { nodes, tasks, placed, neverPlaced, preemptions } = summary;
  const { utilisation, fragmentation, waitingSeconds, compaction } = summary;
  const used = Object.entries(utilisation).map(([resource, { mean, peak }]) => [
    `used ${resource}`,
    `${percent(mean)} mean, ${percent(peak)} peak`,
  ]);
  const { p50, p99, max } = waitingSeconds;
  const rows = [
    ['nodes', `${nodes}`],
    ['tasks', `${tasks}: ${placed} placed, ${neverPlaced} never placed`],
    ['preemptions', `${preemptions.count} (${preemptions.lostCpuHours.toFixed(1)} CPU hours of work lost)`],
    ...used,
    [
      'fragmentation',
      `on average, ${percent(fragmentation.mean)} of the free cpu was on nodes where tasks of the most common sizes would not fit; ${percent(fragmentation.last)} at the end of the simulation`,
    ],
    ['waiting', `p50 ${p50} s, p99 ${p99} s, longest ${max} s`],
    ...(compaction
      ? [['compaction', `the tasks would fit on ${compaction.needed} of the ${nodes} nodes at peak load`]]
      : []),
    ['decision hash', summary.decisionHash],
  ];
  return formatTable(rows);
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}

const shownDifferences = 20;

export function replayText({ placed, differences, decisionHash }: Replay): string {
  const summary = `${placed} tasks placed, ${differences.length === 0 ? 'all as in the recording' : `${differences.length} of them differently than in the recording`} (hash of the scheduling decisions: ${decisionHash})\n`;
  if (differences.length === 0) return summary;
  const rows = differences
    .slice(0, shownDifferences)
    .map(({ task, recorded, now }) => [task, recorded ?? '<none>', now ?? '<none>']);
  return `${formatTable([['TASK', 'RECORDED', 'NOW'], ...rows])}\n${summary}`;
}

export function liveSummaryText({
  tasks,
  placed,
  endedEarly,
  waitingSeconds,
  nodes,
  machineHours,
}: LiveSummary): string {
  const { p50, p95, max } = waitingSeconds;
  return formatTable([
    [
      'tasks',
      `${tasks}: ${placed} placed, ${tasks - placed} never placed; ${endedEarly} of the placed tasks were terminated early by preemption or node loss`,
    ],
    [
      'waiting',
      `p50 ${p50} s, p95 ${p95} s, longest ${max} s, measured in real time rather than simulated time`,
    ],
    ['nodes', `${nodes.most} at peak; ${nodes.came} added, ${nodes.went} removed`],
    ['machine hours', `${machineHours.toFixed(1)}, measured in simulated time rather than real time`],
  ]);
}

const studyColumns = [
  'POLICY',
  'MACHINE HOURS',
  'ABOVE',
  'P50',
  'P95',
  'PROVISIONED',
  'MOVED',
  'ENDED',
  'CPU HOURS LOST',
];

export function studyText({
  load,
  tasks,
  leftOut,
  leastMachineHours: least,
  knownEndsMachineHours: known,
  rows,
}: LoadStudy): string {
  const rest = ['', '', '', '', '', ''];
  const foreseen =
    known === undefined
      ? []
      : [
          [
            'baseline: autoscaler that knows task end times and never moves tasks',
            known.toFixed(1),
            percent(known / least - 1),
            ...rest,
          ],
        ];
  const bound = ['lower bound', least.toFixed(1), '', ...rest];
  const others = leftOut === 0 ? '' : `, excluding ${leftOut} that fit on no machine`;
  return `${load}: ${tasks} tasks${others}\n${formatTable([studyColumns, ...rows.map(cellsOf), ...foreseen, bound])}`;
}

function cellsOf(row: PolicyRow): string[] {
  const { policy, machineHours, above, waitingSeconds, fetched, moved, ended, lostCpuHours } = row;
  return [
    policy,
    machineHours.toFixed(1),
    percent(above),
    `${Math.round(waitingSeconds.p50)} s`,
    `${Math.round(waitingSeconds.p95)} s`,
    `${fetched}`,
    `${moved}`,
    `${ended}`,
    lostCpuHours.toFixed(1),
  ];
}
