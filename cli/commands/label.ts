/** `gantry label` and `annotate`: sets (`key=value`) and removes (`key-`) labels or annotations. */
import { ApiError } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { UsageError } from '../../lib/usage-error.ts';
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
  const live: AnyObject = await client.get(resource, key);
  const there = live.metadata[map] ?? {};
  const clash = Object.entries(changes).find(
    ([word, value]) => value !== null && there[word] !== undefined && there[word] !== value,
  );
  if (clash && !overwrite) {
    const [word] = clash;
    throw new ApiError(
      'Conflict',
      `${word} already has the value ${JSON.stringify(there[word])}; use --overwrite to replace it`,
    );
  }
  const hasChanges = Object.entries(changes).some(([word, value]) => (there[word] ?? null) !== value);
  if (!hasChanges) return false;
  const body = { metadata: { resourceVersion: live.metadata.resourceVersion, [map]: changes } };
  await client.patch(resource, key, { type: 'merge', body }, { fieldManager: 'gantry' });
  return true;
}
