/** `gantry up`, `down` and `status`: handed on to the code that runs local clusters. */

import { clusterNameWords, defaultClusterName } from '../../cluster/cluster-names.ts';
import type { DownOptions, UpOptions } from '../../cluster/options.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { readManifests } from '../manifests/manifest-files.ts';

export const up: CommandFunction<Omit<UpOptions, 'name'>> = async (context, _args, options) => {
  const { filename = [], name = defaultClusterName } = options;
  if (filename.includes('-'))
    throw new UsageError(
      "up reads manifests from files; for standard input use 'gantry apply -f -' after it",
    );
  // A manifest that cannot be read is told before anything is started.
  if (filename.length > 0) await readManifests(context, options);
  const again = clusterNameWords(name);
  const hint = `'gantry up${again}' continues, 'gantry down${again}' removes what was started`;
  const running = context.localCluster().then((cluster) => cluster.up(options, context.io));
  return untilInterrupted(running, context, hint);
};

export const down: CommandFunction<Omit<DownOptions, 'name'>> = (context, _args, options) => {
  const running = context.localCluster().then((cluster) => cluster.down(options, context.io));
  return untilInterrupted(running, context, 'run the same command again to finish');
};

export const status: CommandFunction<object> = async (context, _args, options) => {
  const cluster = await context.localCluster();
  return cluster.status(options, context.io, async () => (await context.session()).client);
};

/** The process ends with this command, so what is still under way ends there. */
export function untilInterrupted(
  running: Promise<number>,
  { signal, io }: CommandContext,
  hint: string,
): Promise<number> {
  const interrupted = new Promise<number>((resolve) => {
    signal.addEventListener('abort', () => {
      io.err(`\ninterrupted: ${hint}\n`);
      resolve(0);
    });
  });
  return Promise.race([running, interrupted]);
}

export const storeMove: CommandFunction = async (context, [from = '', to = '']) =>
  (await context.localCluster()).moveData(from, to, context.io);
