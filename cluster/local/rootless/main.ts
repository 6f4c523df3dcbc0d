/** Runs one step of `gantry up` or `down` inside a rootless cluster: `main.js <cluster> <gantry home> <step>`. */
import { messageOf } from '../../../lib/errors.ts';
import { clusterHome, noSuchCluster, readRecord } from '../cluster-home.ts';
import { runStepHere, type StepName } from '../cluster-steps.ts';

const [name = '', gantryHome = '', step] = process.argv.slice(2);
const home = clusterHome(name, { home: '', gantryHome, isRoot: true });

async function main(): Promise<void> {
  const record = await readRecord(home);
  if (!record) throw new Error(await noSuchCluster(home));
  process.stdout.write(await runStepHere(step as StepName, home, record));
}

main().catch((error: unknown) => {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
});
