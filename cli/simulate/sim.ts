/** `gantry sim`: the scheduler over a trace or a checkpoint of the cluster. Handed on to the code that can run it. */

import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';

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
const defaultTrials = 11;
const maxTrials = 1000;

export const sim: CommandFunction<SimCommandOptions> = async (context, args, options) => {
  if (args.length > 0) throw new UsageError('files are given with --nodes and --trace');
  const { nodes, trace, output = 'text', profile } = options;
  const form = forms.find((known) => known === output);
  if (!form) throw new UsageError(`unknown output ${JSON.stringify(output)}: want ${forms.join(', ')}`);
  const { sim: run, replayRecording, simPolicies, simLive } = await context.localCluster();
  refuseMisplaced(options);
  if (options.live) {
    const asked = liveOptions(options, form);
    const { clock, signal, io } = context;
    return simLive({ ...asked, client: (await context.session()).client, clock, signal }, io);
  }
  if (options.policies) return simPolicies(policyOptions(options, form), context.io);
  if (options.recording !== undefined) {
    const asked = {
      file: options.recording,
      json: form === 'json',
      ...(profile === undefined ? {} : { profile }),
    };
    return replayRecording(asked, context.io);
  }
  const request = {
    client: async () => (await context.session()).client,
    ...(nodes === undefined ? {} : { nodesFile: nodes }),
    ...(trace === undefined ? {} : { traceFile: trace }),
    ...(profile === undefined ? {} : { profile }),
    form,
    ends: options.ends ?? true,
    compactionTrials: trialsOf(options.compaction),
  };
  return run(request, context.io);
};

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
  if (speed !== undefined && !live) throw new UsageError('--speed is for --live');
  if (load !== undefined && !(policies || live)) throw new UsageError('--load is for --policies and --live');
  if (load !== undefined && trace !== undefined) throw new UsageError('say either --trace or --load');
  if (failures && !((policies || live) && (trace ?? load) !== undefined))
    throw new UsageError('--failures is for --policies and --live, with a --trace or a --load');
  if (live && (policies || recording || compaction || profile || ends === false))
    throw new UsageError(
      '--live takes a load, --nodes, --speed and --failures: the rest is for the cluster to say',
    );
}

function liveOptions(options: SimCommandOptions, form: string) {
  if ((options.trace ?? options.load) === undefined)
    throw new UsageError('--live: say which --trace or --load');
  if (form !== 'text' && form !== 'json') throw new UsageError('--live: the output is text or json');
  const speed = wholeNumber('--speed', options.speed, { otherwise: 1, most: 1_000_000 });
  return { ...replayOptions(options, form), speed };
}

function policyOptions(options: SimCommandOptions, form: string) {
  const { profile } = options;
  if (form !== 'text' && form !== 'json') throw new UsageError('--policies: the output is text or json');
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
    throw new UsageError(`${flag}: want a whole number from 1 to ${most}`);
  return number;
}

function trialsOf(compaction: string | boolean | undefined): number {
  if (compaction === undefined || compaction === false) return 0;
  if (compaction === true) return defaultTrials;
  return wholeNumber('--compaction', compaction, { otherwise: defaultTrials, most: maxTrials });
}
