/** `gantry why`: explains the state of a task, workload, workflow, autoscaler, node pool or other object. */
import { UsageError } from '../../lib/usage-error.ts';
import { parseReference } from '../../operations/objects/task-name.ts';
import { explain } from '../../operations/why/explain.ts';
import { explanationJson } from '../../operations/why/explanation-json.ts';
import type { CommandFunction } from '../command.ts';
import { printWarnings, wantsJson } from '../output/report.ts';
import { whyConnection } from './connection.ts';
import { explanationText, noteText } from './explanation-text.ts';

export interface WhyOptions {
  output?: string;
  profile?: string;
}

/**
 * Prints the explanation. The exit code is 0 whenever the command produces an explanation, even if it says
 * that the task fits on no node.
 */
export const why: CommandFunction<WhyOptions> = async (context, args, { output, profile }) => {
  if (args.length === 0)
    throw new UsageError('specify what to explain, such as gantry why task/NAME or job/NAME');
  const json = wantsJson(output);
  const { io, clock } = context;
  const session = await context.session();
  const [first, ...parties] = args;
  if (first === 'connection' && parties.length > 0) {
    io.out(await whyConnection(parties, { session, json }));
    return 0;
  }
  const { client, namespace, namespaceFlag, discovery } = session;
  // Join the arguments with a slash, so that `task NAME` is parsed like `task/NAME`.
  const explanation = await explain(await parseReference(args.join('/'), discovery), {
    client,
    clock,
    namespace,
    namespaceFlag,
    profile,
    onWarning: printWarnings(io),
    onNote: json ? undefined : (note) => io.out(noteText(note, clock.now())),
  });
  io.out(json ? explanationJson(explanation) : explanationText(explanation, clock.now()));
  return 0;
};
