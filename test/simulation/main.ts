/** `npm run simulate`: runs seeds or scenario files. test/README.md describes the arguments. */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { revertedFixes } from './reverted-fixes.ts';
import { generateScenario } from './scenario/generate.ts';
import { parseScenario, type Scenario, scenarioText } from './scenario/scenario.ts';
import { Simulator } from './simulator.ts';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    trace: { type: 'boolean', default: false },
    shrink: { type: 'boolean', default: false },
    counts: { type: 'boolean', default: false },
    revert: { type: 'string' },
    workers: { type: 'string', default: String(availableParallelism()) },
  },
});

function* scenarios(): Generator<Scenario> {
  for (const argument of positionals.length > 0 ? positionals : ['1-100']) {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(argument) ?? [];
    if (first === undefined) yield parseScenario(readFileSync(argument, 'utf8'));
    else
      for (let seed = Number(first); seed <= Number(last); seed++)
        yield { seed, steps: generateScenario(seed) };
  }
}

/** Runs `work` for each scenario on all workers, until it returns true. */
async function forEachScenario(work: (scenario: Scenario) => Promise<boolean>): Promise<void> {
  const shared = scenarios();
  const worker = async () => {
    for (const scenario of shared) if (await work(scenario)) return;
  };
  await Promise.all(Array.from({ length: Number(flags.workers) }, worker));
}

async function simulate(simulator: Simulator): Promise<boolean> {
  const total = { passed: 0, failed: 0, simulatedMs: 0 };
  const counts = new Map<string, number>();
  await forEachScenario(async (scenario) => {
    const result = await simulator.run({ ...scenario, isTraced: flags.trace });
    const { failure } = result;
    total[failure ? 'failed' : 'passed']++;
    total.simulatedMs += result.simulatedMs;
    for (const [what, count] of Object.entries(result.counts))
      counts.set(what, (counts.get(what) ?? 0) + count);
    if (flags.trace) console.log(result.trace.join('\n'));
    if (failure) console.log(`seed ${scenario.seed}: ${failure.rule}: ${failure.message}`);
    if ((total.passed + total.failed) % 100 === 0)
      console.error(`${total.passed + total.failed} scenarios have run`);
    if (failure && flags.shrink) {
      const smallest = await simulator.shrink(scenario, result);
      console.log(scenarioText(smallest.scenario, smallest.result));
    }
    return false;
  });
  if (flags.counts) for (const [what, count] of [...counts].sort()) console.log(`${count}\t${what}`);
  console.log(
    `${(total.simulatedMs / 86_400_000).toFixed(2)} cluster-days in ${Math.round(performance.now() / 1000)} s`,
  );
  console.log(`${total.passed} passed, ${total.failed} failed`);
  return total.failed === 0 && total.passed > 0;
}

/** For each fix, looks for a scenario that fails without the fix and passes with it. */
async function findReverted(fixed: Simulator): Promise<boolean> {
  const fixes = revertedFixes.filter(
    ({ name }) => flags.revert === 'all' || flags.revert?.split(',').includes(name),
  );
  if (fixes.length === 0)
    throw new Error(`--revert takes all, or some of ${revertedFixes.map(({ name }) => name)}`);
  let found = 0;
  for (const fix of fixes) {
    const faulty = await Simulator.open(fix);
    let finding: string | undefined;
    await forEachScenario(async (scenario) => {
      const { failure } = await faulty.run(scenario);
      if (failure && !(await fixed.run(scenario)).failure)
        finding ??= `seed ${scenario.seed}: ${failure.rule}: ${failure.message}`;
      return finding !== undefined;
    }).finally(() => faulty.close());
    console.log(`${fix.name}: ${finding ?? 'not found'}`);
    if (finding) found++;
  }
  console.log(`found ${found} of ${fixes.length}`);
  return found === fixes.length;
}

const simulator = await Simulator.open();
const isSuccess = await (flags.revert ? findReverted(simulator) : simulate(simulator)).finally(() =>
  simulator.close(),
);
process.exitCode = isSuccess ? 0 : 1;
