/** `gantry scale`: sets a job's number of replicas through the scale subresource. */

import { UsageError } from '../../lib/usage-error.ts';
import { scaleObject } from '../../operations/jobs/scale.ts';
import { namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';

export interface ScaleOptions {
  replicas?: string;
  currentReplicas?: string;
}

export const scale: CommandFunction<ScaleOptions> = async (context, args, options) => {
  const replicas = count(options.replicas, '--replicas');
  if (replicas === undefined) throw new UsageError('--replicas is required');
  const current = count(options.currentReplicas, '--current-replicas');
  const session = await context.session();
  return eachReported(context, await namedObjects(args, session), async (target) => {
    await scaleObject(session.client, target, { replicas, current });
    context.io.out(`${shownName(target.resource, target.key.name)} scaled\n`);
  });
};

function count(text: string | undefined, flag: string): number | undefined {
  if (text === undefined || text === '-1') return undefined;
  if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag}: expected a non-negative integer`);
  return Number(text);
}
