/**
 * Process entry of a machine's supervisor, in the background and as a systemd unit: `main.js <config> <data> <run>`, its
 * three directories. SIGHUP reads machine.json anew; SIGTERM ends all processes but the containers; SIGUSR2 ends this one alone.
 */
import { fstatSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../lib/clock.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { machineHome, usualDirectories } from './machine-home.ts';
import { superviseMachine } from './supervised-machine.ts';

const { config, data, run } = usualDirectories;
const [configDirectory = config, dataDirectory = data, runDirectory = run] = process.argv.slice(2);
const home = machineHome({ config: configDirectory, data: dataDirectory, run: runDirectory });
const logger = processLogger('supervisor');

/** systemd says which file is its journal; the variable alone may come from a login session. */
function writesToJournal(): boolean {
  const { dev, ino } = fstatSync(1);
  return process.env['JOURNAL_STREAM'] === `${dev}:${ino}`;
}

const machine = superviseMachine(home, {
  installation: { node: process.execPath, dist: fileURLToPath(new URL('../..', import.meta.url)) },
  isRoot: process.getuid?.() === 0,
  hasLogs: !writesToJournal(),
  clock: systemClock,
  logger,
});
process.on('SIGHUP', () => {
  machine
    .reload()
    .catch((error: unknown) =>
      logger.error({ err: error }, 'machine.json cannot be read; going on with the parts known'),
    );
});
for (const signal of ['SIGTERM', 'SIGINT', 'SIGUSR2'] as const)
  process.once(signal, () => {
    (signal === 'SIGUSR2' ? machine.handOver() : machine.end()).then(
      () => process.exit(0),
      () => process.exit(1),
    );
  });
await machine.start();
