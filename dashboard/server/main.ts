/** The dashboard beside an API server, as a process: flags, files, signals. Everything else is beside-api-server.ts. */
import { setMaxListeners } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from 'commander';
import { systemClock } from '../../lib/clock.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { serveBesideApiServer } from './beside-api-server.ts';

const { server, caFile, socket } = new Command('gantry-dashboard')
  .requiredOption('--server <url>', 'the API server, such as https://127.0.0.1:6443 (required)')
  .requiredOption('--ca-file <file>', 'who has signed its certificate (required)')
  .requiredOption('--socket <file>', 'where to listen: the --dashboard-socket of the API server (required)')
  .parse()
  .opts<Record<'server' | 'caFile' | 'socket', string>>();

const logger = processLogger('dashboard');
const stop = new AbortController();
// Each request under way listens to it.
setMaxListeners(0, stop.signal);

try {
  const ca = (): Promise<string> => readFile(caFile, 'utf8');
  await ca();
  const files = join(import.meta.dirname, '../../web');
  const served = await serveBesideApiServer({
    server,
    ca,
    socket,
    files,
    signal: stop.signal,
    clock: systemClock,
  });
  logger.info({ socket }, 'listening');
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.once(signal, () => {
      stop.abort();
      void served.close().finally(() => process.exit(0));
    });
} catch (error) {
  logger.error({ err: error }, 'could not start');
  process.exit(1);
}
