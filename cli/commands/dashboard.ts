/** `gantry dashboard`: the cluster in a browser. Handed on to the code that serves it. */

import { createViewer } from '../../dashboard/server/viewer.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';

export interface DashboardFlags {
  port: string;
}

export const dashboard: CommandFunction<DashboardFlags> = async (context, _args, { port }) => {
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535)
    throw new UsageError('--port: want a number up to 65535');
  const viewer = createViewer(await context.session(), context);
  const { dashboard: serve } = await context.localCluster();
  return serve({ ...viewer, port: Number(port), signal: context.signal }, context.io);
};
