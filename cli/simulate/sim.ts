/** `gantry sim`: runs the scheduler on a trace, a recording or a checkpoint of the cluster. */

import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { simulationCsv, simulationSvg } from '../../operations/simulate/charts.ts';
import { runLiveTrace } from '../../operations/simulate/live-trace.ts';
import { comparePolicies, type PolicyOptions } from '../../operations/simulate/policies.ts';
import { replayRecording } from '../../operations/simulate/replay.ts';
import { runSimulation } from '../../operations/simulate/simulate.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { jsonText, printWarnings } from '../output/report.ts';
import { liveSummaryText, replayText, studyText, summaryText } from './reports.ts';

export interface SimCommandOptions {
  nodes?: string;
  trace?: string;
  load?: string;
  recording?: string;
  output?: string;
  compaction?: string | boolean;
  ends?: boolean;
  profile?: string;
  policies?: boolean;
  failures?: boolean;
  live?: boolean;
  speed?: string;
  hours?: string;
  cores?: string;
  seed?: string;
}

const forms = ['text', 'json', 'csv', 'svg'] as const;
type Form = (typeof forms)[number];

const defaultTrials = 11;
const maxTrials = 1000;

export const sim: CommandFunction<SimCommandOptions> = async (context, args, options) => {
  if (args.length > 0) throw new UsageError('sim takes no arguments; specify files with --nodes and --trace');
  const { output = 'text', profile, recording } = options;
  const form = forms.find((known) => known === output);
  if (!form)
    throw new UsageError(`unknown output format ${JSON.stringify(output)}: expected ${forms.join(', ')}`);
  refuseMisplaced(options);
  if (options.live) return simLive(context, liveOptions(options, form));
  if (options.policies) return simPolicies(policyOptions(options, form), context.io);
  if (recording === undefined) return simTrace(context, options, form);
  const replay = await replayRecording({ file: recording, profile });
  context.io.out(form === 'json' ? jsonText(replay) : replayText(replay));
  return replay.differences.length === 0 ? 0 : 1;
};

async function simTrace(
  { session, io }: CommandContext,
  options: SimCommandOptions,
  form: Form,
): Promise<number> {
  const files = { nodesFile: options.nodes, traceFile: options.trace };
  const trials = trialsOf(options.compaction);
  const simulation = await runSimulation({
    ...files,
    client: async () => (await session()).client,
    profile: options.profile,
    ends: options.ends ?? true,
    // The compaction measurement finds the smallest number of nodes on which the workload fits. Skip it for
    // CSV and SVG output, because it is slow and those formats do not show the result.
    compactionTrials: form === 'csv' || form === 'svg' ? 0 : trials,
    onWarning: printWarnings(io),
  });
  const { summary, samples } = simulation;
  if (form === 'csv') io.out(simulationCsv(simulation));
  else if (form === 'svg') io.out(simulationSvg(simulation, files));
  else io.out(form === 'json' ? jsonText({ ...summary, samples }) : summaryText(summary));
  return 0;
}

async function simLive(
  { session, clock, signal, io }: CommandContext,
  { json, ...options }: ReturnType<typeof liveOptions>,
): Promise<number> {
  const { client } = await session();
  await runLiveTrace({
    ...options,
    client,
    clock,
    signal,
    onWarning: printWarnings(io),
    onStart: ({ tasks, seconds, namespace }) =>
      io.err(`submitting ${tasks} tasks over ${Math.ceil(seconds)} s in namespace ${namespace}\n`),
    onSummary: (summary) => io.out(json ? jsonText(summary) : liveSummaryText(summary)),
  });
  return 0;
}

export async function simPolicies(
  { json, ...options }: PolicyOptions & { json: boolean },
  io: Output,
): Promise<number> {
  const request = { ...options, onWarning: printWarnings(io) };
  if (json) io.out(jsonText(await comparePolicies(request)));
  else
    await comparePolicies({
      ...request,
      onStudy: (study, index) => io.out(`${index > 0 ? '\n' : ''}${studyText(study)}`),
    });
  return 0;
}

function refuseMisplaced({
  live,
  speed,
  policies,
  failures,
  trace,
  load,
  recording,
  compaction,
  profile,
  ends,
}: SimCommandOptions): void {
  if (speed !== undefined && !live) throw new UsageError('--speed requires --live');
  if (load !== undefined && !(policies || live)) throw new UsageError('--load requires --policies or --live');
  if (load !== undefined && trace !== undefined)
    throw new UsageError('--trace and --load are mutually exclusive');
  if (failures && !((policies || live) && (trace ?? load) !== undefined))
    throw new UsageError(
      '--failures requires a simulation mode (--policies or --live) and a workload (--trace or --load), for example: --policies --load batch --failures',
    );
  if (live && (policies || recording || compaction || profile || ends === false))
    throw new UsageError(
      '--live cannot be combined with --policies, --recording, --compaction, --profile or --no-ends',
    );
}

function liveOptions(options: SimCommandOptions, form: string) {
  if ((options.trace ?? options.load) === undefined)
    throw new UsageError('--live requires --trace or --load');
  if (form !== 'text' && form !== 'json') throw new UsageError('--live supports only text or json output');
  const speed = wholeNumber('--speed', options.speed, { otherwise: 1, most: 1_000_000 });
  return { ...replayOptions(options, form), speed };
}

function policyOptions(options: SimCommandOptions, form: string) {
  const { profile } = options;
  if (form !== 'text' && form !== 'json')
    throw new UsageError('--policies supports only text or json output');
  return { ...replayOptions(options, form), ...(profile === undefined ? {} : { profile }) };
}

function replayOptions(
  { nodes, trace, load, hours, cores, seed, failures }: SimCommandOptions,
  form: string,
) {
  return {
    ...(nodes === undefined ? {} : { nodesFile: nodes }),
    ...(trace === undefined ? {} : { traceFile: trace }),
    ...(load === undefined ? {} : { load }),
    ...(hours === undefined
      ? {}
      : { hours: wholeNumber('--hours', hours, { otherwise: 0, most: 24 * 366 }) }),
    fails: failures === true,
    cores: wholeNumber('--cores', cores, { otherwise: 100, most: 100_000 }),
    seed: wholeNumber('--seed', seed, { otherwise: 1, most: 2 ** 32 - 1 }),
    json: form === 'json',
  };
}

function wholeNumber(
  flag: string,
  text: string | undefined,
  { otherwise, most }: { otherwise: number; most: number },
): number {
  const number = text === undefined ? otherwise : Number(text);
  if (!Number.isInteger(number) || number < 1 || number > most)
    throw new UsageError(`${flag}: expected an integer from 1 to ${most}`);
  return number;
}

function trialsOf(compaction: string | boolean | undefined): number {
  if (compaction === undefined || compaction === false) return 0;
  if (compaction === true) return defaultTrials;
  return wholeNumber('--compaction', compaction, { otherwise: defaultTrials, most: maxTrials });
}
