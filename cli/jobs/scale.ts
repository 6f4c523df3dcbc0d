/** `gantry scale`: sets how many tasks a job keeps alive, through the scale subresource. */
import { ApiError } from '../../api/meta/api-error.ts';
import { objectPath } from '../../client/resource-path.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';

export interface ScaleOptions {
  replicas?: string;
  currentReplicas?: string;
}

interface Scale {
  metadata: { resourceVersion?: string };
  spec?: { replicas?: number };
}

export const scale: CommandFunction<ScaleOptions> = async (context, args, options) => {
  const replicas = count(options.replicas, '--replicas');
  if (replicas === undefined) throw new UsageError('say how many: --replicas N');
  const current = count(options.currentReplicas, '--current-replicas');
  const session = await context.session();
  return eachReported(context, await namedObjects(args, session), async (target) => {
    await scaleOne(session, target, { replicas, ...(current === undefined ? {} : { current }) });
    context.io.out(`${shownName(target.resource, target.key.name)} scaled\n`);
  });
};

async function scaleOne(
  { client }: Session,
  { resource, key }: Located,
  { replicas, current }: { replicas: number; current?: number },
): Promise<void> {
  if (!resource.subresources.includes('scale'))
    throw new ApiError('MethodNotAllowed', `${resource.plural} cannot be scaled`);
  let precondition = {};
  if (current !== undefined) {
    const live = (await client.raw(objectPath(resource, key, 'scale'))) as Scale;
    const there = live.spec?.replicas ?? 0;
    if (there !== current)
      throw new ApiError(
        'Conflict',
        `${shownName(resource, key.name)} has ${there} replicas, not ${current}`,
      );
    precondition = { metadata: { resourceVersion: live.metadata.resourceVersion } };
  }
  const body = { ...precondition, spec: { replicas } };
  await client.patch(
    resource,
    key,
    { type: 'merge', body },
    { subresource: 'scale', fieldManager: 'gantry' },
  );
}

function count(text: string | undefined, flag: string): number | undefined {
  if (text === undefined || text === '-1') return undefined;
  if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag}: want a whole number, 0 or more`);
  return Number(text);
}
