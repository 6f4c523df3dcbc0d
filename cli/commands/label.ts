/** `gantry label` and `annotate`: sets (`key=value`) and removes (`key-`) labels or annotations. */
import { ApiError } from '../../api/meta/api-error.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { retryOnConflict } from '../../operations/objects/conflict-retry.ts';
import { type KeyChanges, splitChanges } from '../../operations/objects/key-changes.ts';
import { type Located, selectedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { parseTargets } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';

export interface LabelOptions {
  overwrite?: boolean;
  selector?: string;
  all?: boolean;
}

type MetadataMap = 'labels' | 'annotations';

export const label: CommandFunction<LabelOptions> = (context, args, options) =>
  changeMetadata(context, args, { ...options, map: 'labels' });
export const annotate: CommandFunction<LabelOptions> = (context, args, options) =>
  changeMetadata(context, args, { ...options, map: 'annotations' });

async function changeMetadata(
  context: CommandContext,
  args: readonly string[],
  options: LabelOptions & { map: MetadataMap },
): Promise<number> {
  const { objectArgs, changes } = splitChanges(args);
  if (Object.keys(changes).length === 0)
    throw new UsageError(`specify the ${options.map} to change: KEY=VALUE to set, or KEY- to remove`);
  const session = await context.session();
  const targets = await parseTargets(objectArgs, session.discovery);
  const named = await selectedObjects(targets, session, options);
  return eachReported(context, named, async (target) => {
    const changed = await changeOne(session, target, { ...options, changes });
    const verb = changed ? (options.map === 'labels' ? 'labeled' : 'annotated') : 'unchanged';
    context.io.out(`${shownName(target.resource, target.key.name)} ${verb}\n`);
  });
}

async function changeOne(
  { client }: Session,
  { resource, key }: Located,
  { map, changes, overwrite = false }: LabelOptions & { map: MetadataMap; changes: KeyChanges },
): Promise<boolean> {
  const read = async () => {
    const { metadata } = await client.get(resource, key);
    if (!overwrite) refuseOverwrite(metadata[map] ?? {}, changes);
    return metadata;
  };
  return retryOnConflict(read, async ({ resourceVersion, [map]: current = {} }) => {
    if (Object.entries(changes).every(([name, value]) => (current[name] ?? null) === value)) return false;
    const body = { metadata: { resourceVersion, [map]: changes } };
    await client.patch(resource, key, { type: 'merge', body }, { fieldManager: 'gantry' });
    return true;
  });
}

function refuseOverwrite(current: Record<string, string>, changes: KeyChanges): void {
  for (const [name, value] of Object.entries(changes))
    if (value !== null && current[name] !== undefined && current[name] !== value)
      throw new ApiError(
        'Conflict',
        `${name} already has the value ${JSON.stringify(current[name])}; use --overwrite to replace it`,
      );
}
