/** `gantry wait`: waits until every named or selected object meets a condition. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { parseDuration } from '../../lib/terminal/age.ts';
import { type Located, selectedObjects } from '../../operations/objects/object-source.ts';
import { waitForObject } from '../../operations/objects/object-wait.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { parseTargets } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { parseWaitConditions, type WaitCondition } from './wait-condition.ts';

export interface WaitCommandOptions {
  for?: string[];
  timeout: string;
  selector?: string;
  all?: boolean;
}

export const wait: CommandFunction<WaitCommandOptions> = async (context, args, options) => {
  const wanted = options.for ?? [];
  const condition = parseWaitConditions(wanted);
  const timeoutMs = parseDuration(options.timeout.replace(/^-.*/, '8760h'), '--timeout');
  const session = await context.session();
  const targets = await parseTargets(args, session.discovery);
  const named = await selectedObjects(targets, session, options);
  if (named.length === 0 && !wanted.includes('delete'))
    throw new ApiError('NotFound', 'no matching resources found');
  const deadlineMs = context.clock.monotonicMs() + timeoutMs;
  return eachReported(context, named, (target) =>
    waitForOne({ context, session, target, condition, deadlineMs }),
  );
};

interface WaitCall {
  context: CommandContext;
  session: Session;
  target: Located;
  condition: WaitCondition;
  deadlineMs: number;
}

async function waitForOne({ context, session, target, condition, deadlineMs }: WaitCall): Promise<void> {
  const { io, clock, signal } = context;
  const { resource, key } = target;
  const shown = shownName(resource, key.name);
  // Fail immediately if the object does not exist, since the name is probably wrong.
  const found = condition.mayBeAbsent ? undefined : await session.client.get(resource, key);
  const holds = (object: AnyObject | undefined): boolean => {
    if (found && !object)
      throw new ApiError('NotFound', `${shown} was deleted while waiting for ${condition.text}`);
    return condition.holds(object);
  };
  await waitForObject(session.client, { resource, key: found?.metadata ?? key }, holds, {
    clock,
    signal,
    timeoutMs: Math.max(0, deadlineMs - clock.monotonicMs()),
    waitingFor: `${condition.text} of ${shown}`,
  });
  io.out(`${shown} ${condition.successMessage}\n`);
}
