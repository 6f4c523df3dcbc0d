/** The process that runs scenarios, one after the other. */
import './kernel/system-calls.ts';
import { runScenario } from './scenario/run.ts';
import type { Scenario } from './scenario/scenario.ts';

process.on('message', async (scenario: Scenario) => process.send?.(await runScenario(scenario)));
process.on('disconnect', () => process.exit());
