/**
 * `gantry set image|env|resources`: updates containers by name, wherever they appear in the spec: in the
 * template of a Job or CronJob, or in the steps of a Workflow.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { retryOnConflict } from '../../operations/objects/conflict-retry.ts';
import { type KeyChanges, splitChanges } from '../../operations/objects/key-changes.ts';
import {
  type Located,
  type SelectionOptions,
  selectedObjects,
} from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { parseTargets } from '../../operations/objects/target.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { dryRunSuffix, parseDryRun, type WriteOptions, writeParameters } from '../manifests/dry-run.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';

interface SetOptions extends WriteOptions, SelectionOptions {
  container?: string;
}

interface Container {
  name: string;
  image?: string;
  env?: { name: string; value?: string; valueFrom?: unknown }[];
  resources?: Partial<Record<'limits' | 'requests', Record<string, string>>>;
}

export const setImage: CommandFunction<SetOptions> = (context, args, options) => {
  const { objectArgs, changes } = splitChanges(args);
  const images = Object.entries(changes).filter((change): change is [string, string] => Boolean(change[1]));
  if (images.length === 0)
    throw new UsageError('specify an image: CONTAINER=IMAGE, or *=IMAGE for all containers');
  return changeContainers(context, objectArgs, {
    ...options,
    what: 'image',
    change(containers) {
      for (const [name, image] of images)
        for (const container of containersNamed(containers, name)) container.image = image;
    },
  });
};

export const setEnv: CommandFunction<SetOptions> = (context, args, options) => {
  const { objectArgs, changes } = splitChanges(args);
  if (Object.keys(changes).length === 0)
    throw new UsageError('specify the variables to change: NAME=VALUE to set, or NAME- to remove');
  return changeContainers(context, objectArgs, {
    ...options,
    what: 'env',
    change(containers) {
      for (const container of containersNamed(containers, options.container))
        container.env = withVariables(container.env ?? [], changes);
    },
  });
};

/**
 * Applies the changes to `env`. Existing variables keep their position, because later variables may refer to
 * them.
 */
function withVariables(
  env: NonNullable<Container['env']>,
  changes: KeyChanges,
): NonNullable<Container['env']> {
  const kept = env.flatMap((variable) => {
    const value = changes[variable.name];
    if (value === undefined) return [variable];
    return value === null ? [] : [{ name: variable.name, value }];
  });
  const addedVariables = Object.entries(changes).flatMap(([name, value]) =>
    value === null || env.some((variable) => variable.name === name) ? [] : [{ name, value }],
  );
  return [...kept, ...addedVariables];
}

export const setResources: CommandFunction<SetOptions & { limits?: string; requests?: string }> = (
  context,
  args,
  options,
) => {
  const { limits, requests } = options;
  if (limits === undefined && requests === undefined)
    throw new UsageError('specify --requests or --limits, such as --requests cpu=100m,memory=64Mi');
  const amounts = { ...amountsOf('limits', limits), ...amountsOf('requests', requests) };
  return changeContainers(context, args, {
    ...options,
    what: 'resources',
    change(containers) {
      for (const container of containersNamed(containers, options.container)) {
        const { resources = {} } = container;
        for (const [kind, given] of Object.entries(amounts))
          resources[kind as keyof typeof amounts] = { ...resources[kind as keyof typeof amounts], ...given };
        container.resources = resources;
      }
    },
  });
};

function amountsOf(
  kind: 'limits' | 'requests',
  text: string | undefined,
): NonNullable<Container['resources']> {
  if (text === undefined) return {};
  const pairs = text.split(',').map((pair) => pair.split('='));
  if (!pairs.every((pair) => pair.length === 2 && pair[0] && pair[1]))
    throw new UsageError(`--${kind}: expected quantities such as cpu=100m,memory=64Mi`);
  return { [kind]: Object.fromEntries(pairs) };
}

interface ContainerChange extends SetOptions {
  what: string;
  /** Modifies the containers in place. Throws if a named container does not exist. */
  change(containers: Container[]): void;
}

async function changeContainers(
  context: CommandContext,
  words: readonly string[],
  change: ContainerChange,
): Promise<number> {
  const dryRun = parseDryRun(change.dryRun);
  const session = await context.session();
  const targets = await parseTargets(words, session.discovery);
  const named = await selectedObjects(targets, session, change);
  return eachReported(context, named, async (target) => {
    const isNew = await changeOne(session, target, change);
    const verb = isNew ? `${change.what} updated` : 'unchanged';
    context.io.out(`${shownName(target.resource, target.key.name)} ${verb}${dryRunSuffix(dryRun)}\n`);
  });
}

/** Updates one object and returns whether it changed. Retries on an update conflict. */
async function changeOne(
  { client }: Session,
  { resource, key }: Located,
  change: ContainerChange,
): Promise<boolean> {
  const read = () => client.get(resource, key);
  return retryOnConflict(read, async (live) => {
    const object = structuredClone(live) as AnyObject;
    const containers = containersIn(object['spec']);
    if (containers.length === 0)
      throw new ApiError('BadRequest', `${shownName(resource, key.name)} has no containers`);
    change.change(containers);
    if (JSON.stringify(object) === JSON.stringify(live)) return false;
    if (parseDryRun(change.dryRun) === 'client') return true;
    await client.update(resource, object, writeParameters(change, 'gantry'));
    return true;
  });
}

/** Returns all containers and init containers in `value`, at any depth. */
function containersIn(value: unknown): Container[] {
  if (Array.isArray(value)) return value.flatMap(containersIn);
  if (typeof value !== 'object' || value === null) return [];
  const { containers, initContainers } = value as { containers?: Container[]; initContainers?: Container[] };
  if (Array.isArray(containers)) return [...containers, ...(initContainers ?? [])];
  return Object.values(value).flatMap(containersIn);
}

/** Returns the containers with the given name, or all containers if the name is omitted or `*`. */
function containersNamed(containers: readonly Container[], name = '*'): readonly Container[] {
  const found = name === '*' ? containers : containers.filter((container) => container.name === name);
  if (found.length > 0) return found;
  const names = [...new Set(containers.map((container) => container.name))];
  throw new ApiError(
    'NotFound',
    `container ${JSON.stringify(name)} not found; available containers: ${names.join(', ')}`,
  );
}
