/**
 * Entry point of the per-machine upgrade process: `main.js <config dir> <data dir> <run dir> <release>`.
 * Switches this machine to the release and records the outcome.
 */

import { systemClock } from '../../lib/clock.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { machineHome } from '../install/machine-home.ts';
import { upgradeMachine } from './upgrade-machine.ts';

const [config = '', data = '', run = '', release = ''] = process.argv.slice(2);
const logger = processLogger('upgrade');
const outcome = await upgradeMachine({
  home: machineHome({ config, data, run }),
  release,
  clock: systemClock,
});
logger.info(outcome, 'done');
