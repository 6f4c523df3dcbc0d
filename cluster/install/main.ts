/**
 * Entry point of a machine's supervisor, which runs in the background or as a systemd unit: `main.js <config
 * dir> <data dir> <run dir>`.
 */
import { fstatSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../lib/clock.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { runSupervisor } from '../supervisor-process.ts';
import { defaultDirectories, machineHome } from './machine-home.ts';
import { superviseMachine } from './supervised-machine.ts';

const { config, data, run } = defaultDirectories;
const [configDirectory = config, dataDirectory = data, runDirectory = run] = process.argv.slice(2);
const home = machineHome({ config: configDirectory, data: dataDirectory, run: runDirectory });
const logger = processLogger('supervisor');

/**
 * Returns whether stdout is the systemd journal. $JOURNAL_STREAM may be inherited from a login session, so
 * its device and inode are compared with those of stdout.
 */
function writesToJournal(): boolean {
  const { dev, ino } = fstatSync(1);
  return process.env['JOURNAL_STREAM'] === `${dev}:${ino}`;
}

const machine = superviseMachine(home, {
  // This module runs as a bundle in dist/programs.
  installation: { node: process.execPath, dist: fileURLToPath(new URL('..', import.meta.url)) },
  isRoot: process.getuid?.() === 0,
  hasLogs: !writesToJournal(),
  clock: systemClock,
  logger,
});
runSupervisor(machine, logger);
