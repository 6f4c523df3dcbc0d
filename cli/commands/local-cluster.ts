/** `gantry up`, `down`, `status` and `store move`. */

import { clusterNameFlag, defaultClusterName } from '../../cluster/cluster-names.ts';
import { down as downCluster, status as showStatus, up as upCluster } from '../../cluster/local/commands.ts';
import type { DownOptions } from '../../cluster/local/down.ts';
import type { ObjectCommands, UpOptions } from '../../cluster/local/up-options.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { commandContext, openSession } from '../context.ts';
import type { FileOptions } from '../manifests/manifest-files.ts';
import { convertSources, writeManifests } from '../manifests/source-manifests.ts';
import { exitCodes, reportFailure } from '../output/failure.ts';
import { untilInterrupted } from '../until-interrupted.ts';

export const up: CommandFunction<Omit<UpOptions, 'name'> & FileOptions> = async (context, _args, options) => {
  const { filename = [], name = defaultClusterName } = options;
  if (filename.includes('-'))
    throw new UsageError(
      "'gantry up' cannot read manifests from standard input; run 'gantry apply -f -' after it",
    );
  // Report unreadable manifests before starting anything.
  const sources =
    filename.length > 0 ? await convertSources(context, { ...options, local: true }) : undefined;
  const commands = objectCommands(context);
  const again = clusterNameFlag(name);
  const hint = `run 'gantry up${again}' to continue, or 'gantry down${again}' to remove what was started`;
  if (!sources?.conversion) return untilInterrupted(upCluster(options, context, commands), context, hint);
  const code = await untilInterrupted(
    upCluster({ ...options, filename: [] }, context, commands),
    context,
    hint,
  );
  if (code !== 0 || context.signal.aborted) return code;
  const { applyManifests } = await import('./apply.ts');
  const settings = { namespace: options.namespace, wait: true, timeout: options.timeout ?? '5m', sources };
  return writeManifests(context, settings, (manifests) => applyManifests(context, manifests, settings));
};

function objectCommands(context: CommandContext): ObjectCommands {
  const contextOf = (kubeconfig: string, io = context.io): CommandContext =>
    commandContext({ ...context, io, connect: openSession }, { kubeconfig });
  return {
    async apply(kubeconfig, filename) {
      const { apply } = await import('./apply.ts');
      let printed = '';
      const out = (text: string): void => {
        printed += text;
      };
      const code = await apply(contextOf(kubeconfig, { ...context.io, out }), [], {
        filename,
        output: 'name',
      }).catch((error: unknown) => reportFailure(error, context.io));
      return code === exitCodes.ok ? printed.split('\n').filter((line) => line !== '') : undefined;
    },
    async get(kubeconfig, types) {
      const { get } = await import('./get.ts');
      await get(contextOf(kubeconfig), [types], { output: 'wide', headers: true, chunkSize: '500' });
    },
  };
}

export const down: CommandFunction<Omit<DownOptions, 'name'>> = (context, _args, options) =>
  untilInterrupted(
    downCluster(options, context),
    context,
    "run the same 'gantry down' command again to finish shutting down the cluster",
  );

export const status: CommandFunction<object> = (context, _args, options) =>
  showStatus(options, context, async () => (await context.session()).client);

export const storeMove: CommandFunction = async (context, [from = '', to = '']) => {
  const { moveData } = await import('../../cluster/etcd/move.ts');
  return moveData(from, to, context.io);
};
