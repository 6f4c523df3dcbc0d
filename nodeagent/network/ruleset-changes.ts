/**
 * Tells whether the node's nftables rules have changed, without running `nft`. The kernel increases the ruleset's
 * generation by one for each transaction, including those of iptables-nft.
 *
 * Invariant: rules count as unchanged only if the generation proves it. A node without workers has no generation.
 */
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { type CommandOutcome, outputOf } from '../command.ts';
import { tryStartCommand } from '../start-command.ts';
import { callWorker, hasWorkers } from '../syscalls/workers.ts';

/** Returns the generation of the ruleset, or undefined if it cannot be read. */
export async function rulesetGeneration(): Promise<number | undefined> {
  if (!hasWorkers()) return undefined;
  return callWorker('rulesetGeneration').then(
    ([generation]) => Number(generation),
    () => undefined,
  );
}

/** Orders the loads and checks, so that each step of the generation is attributed to the right writer. */
const turns = new InFlightLimit(1);
let expectedGeneration: number | undefined;
/** How often the generation showed a transaction that no `LoadedRules` had made. */
let otherChanges = 0;

async function countOtherChanges(): Promise<number> {
  const generation = await rulesetGeneration();
  if (generation === undefined || generation !== expectedGeneration) otherChanges++;
  expectedGeneration = generation;
  return otherChanges;
}

/** The rules that one part of the agent keeps in its own table. */
export class LoadedRules {
  #loaded: { text: string; otherChanges: number } | undefined;

  /** Runs `nft -f` on `text`, unless the kernel is known to have those rules already. */
  tryLoad(text: string): Promise<CommandOutcome> {
    return turns.run(async () => {
      const wanted = { text, otherChanges: await countOtherChanges() };
      if (this.#loaded?.text === text && this.#loaded.otherChanges === wanted.otherChanges)
        return { exitCode: 0, stdout: '', stderr: '' };
      this.#loaded = undefined;
      const outcome = await tryStartCommand('nft', ['-f', '-'], { input: text });
      if (outcome.exitCode !== 0) return outcome;
      if (expectedGeneration !== undefined) expectedGeneration++;
      this.#loaded = wanted;
      return outcome;
    });
  }

  /** Like `tryLoad`, but throws if `nft` fails. */
  async load(text: string): Promise<void> {
    outputOf('nft', ['-f', '-'], await this.tryLoad(text));
  }
}
