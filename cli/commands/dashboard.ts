/** `gantry dashboard`: serves the dashboard on a local port, with the caller's permissions. */

import { join } from 'node:path';
import { packageRoot } from '../../cluster/host/package-root.ts';
import { createViewer } from '../../dashboard/server/viewer.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandFunction } from '../command.ts';
import { installForDeployer } from '../images/build-tools.ts';
import { allLocalUrls } from '../output/local-urls.ts';

export interface DashboardFlags {
  port: string;
}

export const dashboard: CommandFunction<DashboardFlags> = async (context, _args, { port }) => {
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535)
    throw new UsageError('--port: expected a number from 0 to 65535');
  const viewer = createViewer(
    { ...(await context.session()), prepareDeployer: () => installForDeployer(context) },
    context,
  );
  const { dashboard: serve } = await import('../../dashboard/server/local-dashboard.ts');
  const files = join(packageRoot, 'dist/web');
  const localUrls = async (): Promise<string[]> => (await allLocalUrls(context)).flatMap(({ urls }) => urls);
  return serve({ ...viewer, localUrls, files, port: Number(port), signal: context.signal }, context.io);
};
