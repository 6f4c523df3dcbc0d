/**
 * Entry point of the dashboard process that runs next to an API server. Parses flags and handles signals;
 * cluster-dashboard.ts serves the requests.
 */
import { setMaxListeners } from 'node:events';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemClock } from '../../lib/clock.ts';
import { collectWhenIdle } from '../../lib/idle-collector.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { startHeartbeat } from '../../lib/work-tracer.ts';
import { dashboardCommand } from './flags.ts';
import { listenLazily } from './lazy-listener.ts';

const { server, caFile, socket, authenticationConfig } = dashboardCommand()
  .parse()
  .opts<Record<'server' | 'caFile' | 'socket', string> & { authenticationConfig?: string }>();

const logger = processLogger('dashboard');
const stop = new AbortController();
// Lift the limit on listeners, because every request in progress adds a listener to this abort signal.
setMaxListeners(0, stop.signal);
collectWhenIdle();
startHeartbeat(process.env);

try {
  const ca = (): Promise<string> => readFile(caFile, 'utf8');
  await ca();
  const files = join(import.meta.dirname, '../../web');
  const options = {
    server,
    ca,
    authenticationConfig: authenticationConfig ?? join(dirname(caFile), 'authentication.yaml'),
    files,
    signal: stop.signal,
    clock: systemClock,
  };
  const served = await listenLazily(socket, () =>
    import('./cluster-dashboard.ts').then(({ clusterDashboard }) => clusterDashboard(options)).catch(fail),
  );
  logger.info({ socket }, 'listening');
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.once(signal, () => {
      stop.abort();
      void served.close().finally(() => process.exit(0));
    });
} catch (error) {
  fail(error);
}

function fail(error: unknown): never {
  logger.error({ err: error }, 'could not start');
  process.exit(1);
}
