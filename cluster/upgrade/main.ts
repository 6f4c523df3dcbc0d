/** Process entry: `main.js <config> <data> <run> <release>` moves this machine to a build, and writes down how that went. */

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
