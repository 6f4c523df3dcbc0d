/**
 * `gantry cordon` and `uncordon`: mark nodes as unschedulable or schedulable. Running tasks are not affected.
 */

import { UsageError } from '../../lib/usage-error.ts';
import { cordonMessage, setUnschedulable } from '../../operations/nodes/cordon.ts';
import { checkName } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';

export const cordon: CommandFunction<object> = (context, args) => cordonNodes(context, args, true);
export const uncordon: CommandFunction<object> = (context, args) => cordonNodes(context, args, false);

async function cordonNodes(
  context: CommandContext,
  args: readonly string[],
  unschedulable: boolean,
): Promise<number> {
  const { client } = await context.session();
  return eachReported(context, nodeNames(args), async (name) => {
    context.io.out(`${cordonMessage(await setUnschedulable(client, name, unschedulable))}\n`);
  });
}

/** Parses node names given as `n1` or `node/n1`. Throws UsageError if there are none or a name is invalid. */
export function nodeNames(args: readonly string[]): string[] {
  const names = args.map((arg) => arg.replace(/^nodes?\//, ''));
  if (names.length === 0) throw new UsageError('specify at least one node');
  for (const name of names) checkName(name);
  return names;
}
