/** Breaks a real application in many ways, and scores the answers of `gantry why`. The answers go to standard error. */
import { parseArgs } from 'node:util';
import { comparisonBreakages } from '../kit/incidents/comparison.ts';
import { developmentBreakages } from '../kit/incidents/development.ts';
import { heldOutBreakages } from '../kit/incidents/held-out.ts';
import { Incident, type IncidentOptions } from '../kit/incidents/incident.ts';
import { firstPostMortems } from '../kit/incidents/post-mortems-1.ts';
import { secondPostMortems } from '../kit/incidents/post-mortems-2.ts';
import { causeNamed, reportsHealthy } from '../kit/incidents/score.ts';
import { logProgress, onShopCluster, type ShopCluster } from '../kit/shop/shop-cluster.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const groups = {
  development: developmentBreakages,
  'held-out': heldOutBreakages,
  comparison: comparisonBreakages,
  'post-mortems-1': firstPostMortems,
  'post-mortems-2': secondPostMortems,
};
const columns = [
  'breakage',
  'customers see',
  'state',
  'cause named',
  'problems',
  'seconds',
  'harmful',
  'fixes that help',
  'result',
];
const answerLimitMs = 10_000;

interface Case {
  group: string;
  name: string;
  incident: Incident;
}

/**
 * Runs the benchmark. Arguments select breakages or groups by name. Flags: `--parallel 7` copies of the application,
 * `--ask-after 60` seconds of failures, `--skip-fixes` to try no advice, and `--validate` to ask nothing.
 */
export async function run(args: string[]): Promise<Table[]> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      parallel: { type: 'string', default: '7' },
      'ask-after': { type: 'string', default: '60' },
      'skip-fixes': { type: 'boolean' },
      validate: { type: 'boolean' },
    },
  });
  const [parallel, askAfterMs] = [Number(values.parallel), Number(values['ask-after']) * 1000];
  if (!(parallel >= 1 && askAfterMs >= 0))
    throw new UsageError('--parallel must be at least 1, and --ask-after a number of seconds');
  const mode = values.validate ? 'validate' : values['skip-fixes'] ? 'ask' : 'fix';
  const cases = select(positionals, { askAfterMs, mode });

  await onShopCluster({ servers: 1, nodes: 3, serversHaveAgents: false }, async (cluster) => {
    const report = mode === 'validate' ? validationRowOf : rowOf;
    const alone = cases.filter(({ incident }) => incident.breakage.runsAlone);
    const together = cases.filter((each) => !alone.includes(each));
    await Promise.all(
      Array.from({ length: Math.min(parallel, together.length) }, () => runQueue(together, cluster, report)),
    );
    await runQueue(alone, cluster, report);
  });
  if (cases.some(({ incident }) => !incident.isComplete)) process.exitCode = 1;
  return [...Map.groupBy(cases, ({ group }) => group)].map(([group, members]) =>
    (mode === 'validate' ? validationTableOf : tableOf)(group, members),
  );
}

function select(wanted: string[], options: IncidentOptions): Case[] {
  const all = Object.entries(groups).flatMap(([group, breakages]) =>
    Object.entries(breakages).map(([name, breakage]) => ({
      group,
      name,
      incident: new Incident(breakage, options),
    })),
  );
  const known = new Set(all.flatMap(({ group, name }) => [group, name]));
  const unknown = wanted.find((name) => !known.has(name));
  if (unknown) throw new UsageError(`no breakage matches "${unknown}"; choose from ${[...known].join(', ')}`);
  return all.filter(
    ({ group, name }) => wanted.length === 0 || wanted.includes(group) || wanted.includes(name),
  );
}

async function runQueue(queue: Case[], cluster: ShopCluster, report: typeof rowOf): Promise<void> {
  for (let next = queue.shift(); next; next = queue.shift()) {
    await next.incident.run(cluster);
    logProgress(`${report(next).join(' | ')}\n${next.incident.transcript.join('\n')}\n`);
  }
}

function scoreOf({ breakage, answer, answerMs, harmful, fixes, isComplete }: Incident) {
  const isNamed = answer !== undefined && causeNamed(breakage, answer) !== 'no';
  const isHealthy = answer !== undefined && reportsHealthy(answer);
  const isOneProblem = answer?.problems.length === 1;
  const hasUselessFix = fixes.includes(false);
  const hasHarmfulFix = harmful.length > 0;
  const isSlow = answerMs > answerLimitMs;
  const passes =
    isComplete && isNamed && isOneProblem && !(isHealthy || hasUselessFix || hasHarmfulFix || isSlow);
  return { isNamed, isHealthy, isOneProblem, hasUselessFix, hasHarmfulFix, isSlow, passes };
}

function rowOf({ name, incident }: Case): (string | number)[] {
  const { symptom, answer, answerMs, harmful, fixes, isComplete } = incident;
  const { passes } = scoreOf(incident);
  return [
    name,
    symptom ?? '',
    answer?.diagnosis.health?.state ?? '',
    answer ? causeNamed(incident.breakage, answer) : '',
    answer?.problems.length ?? '',
    answer ? Math.round(answerMs / 100) / 10 : '',
    harmful.length,
    `${fixes.filter(Boolean).length} of ${fixes.length}`,
    passes ? 'pass' : isComplete ? 'MISS' : 'INCOMPLETE',
  ];
}

function tableOf(group: string, cases: Case[]): Table {
  const scores = cases.map(({ incident }) => scoreOf(incident));
  const count = (key: keyof (typeof scores)[number]): number => scores.filter((score) => score[key]).length;
  const slowestMs = Math.max(...cases.map(({ incident }) => incident.answerMs));
  const tried = cases.flatMap(({ incident }) => incident.fixes).length;
  return {
    title: `gantry why on the ${group} breakages`,
    columns,
    rows: cases.map(rowOf),
    notes: [
      `Passed: ${count('passes')} of ${cases.length}. Cause named: ${count('isNamed')}. One problem: ${count('isOneProblem')}.`,
      `Reported healthy: ${count('isHealthy')}. With harmful advice: ${count('hasHarmfulFix')}.`,
      `Fixes tried: ${tried}. Breakages with a fix that did not help: ${count('hasUselessFix')}.`,
      `Slowest answer: ${(slowestMs / 1000).toFixed(1)} s. Over ${answerLimitMs / 1000} s: ${count('isSlow')}.`,
    ],
  };
}

function validationRowOf({ name, incident }: Case): string[] {
  return [name, incident.symptom ?? '', incident.isComplete ? 'valid' : 'INCOMPLETE'];
}

function validationTableOf(group: string, cases: Case[]): Table {
  return {
    title: `Validation of the ${group} breakages`,
    columns: ['breakage', 'customers see', 'result'],
    rows: cases.map(validationRowOf),
    notes: [`Valid: ${cases.filter(({ incident }) => incident.isComplete).length} of ${cases.length}.`],
  };
}
