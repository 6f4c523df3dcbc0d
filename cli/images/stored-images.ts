/** `gantry image list`, `copy`, `delete` and `prune`, which cover the images in the cluster's registry. */
import { stripVTControlCharacters } from 'node:util';
import { hasReason } from '../../api/meta/api-error.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { copyImage } from '../../operations/build/copy-image.ts';
import { collectGarbage, collectNamespaceGarbage } from '../../operations/build/garbage-collection.ts';
import {
  deleteStoredImage,
  listStoredImages,
  pruneStoredImages,
} from '../../operations/build/stored-images.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { copyTools, installForLocalNodes, pruneBuildCache } from './build-tools.ts';
import { listNodeImages, type NodeOptions, pruneNodeImages } from './node-images.ts';

interface ImageOptions extends NodeOptions {
  stored?: boolean;
  allNamespaces?: boolean;
  buildCache?: boolean;
}

export const listImages: CommandFunction<ImageOptions> = async (context, args, options) => {
  const { io, clock } = context;
  refuseNodeFlag(options);
  if (options.node) return listNodeImages(context, args, options);
  const { client, namespace } = await context.session();
  const versions = await listStoredImages(client, options.allNamespaces ? undefined : namespace).catch(
    (error: unknown) => {
      // A server of an earlier release has no stored images.
      if (hasReason(error, 'NotFound')) return [];
      throw error;
    },
  );
  const rows = versions.map(({ name, tags = [], ...version }) => [
    tags.map((tag) => `${name}:${tag}`).join(',') || `${name}:<none>`,
    version.digest.slice(0, 19),
    formatMebibytes(version.sizeBytes),
    version.namespace,
    age(version.pushTime, clock.now()),
  ]);
  let hasNodeTable = !options.stored;
  if (hasNodeTable)
    await listNodeImages(context, args, options).catch((error: unknown) => {
      // Only administrators can see the images on the nodes.
      if (!hasReason(error, 'Forbidden')) throw error;
      hasNodeTable = false;
    });
  if (rows.length > 0)
    io.out(
      `${hasNodeTable ? '\n' : ''}${formatTable([['STORED IMAGE', 'DIGEST', 'SIZE', 'NAMESPACE', 'AGE'], ...rows])}`,
    );
  else if (!hasNodeTable)
    io.err(`No stored images found${options.allNamespaces ? '' : ` in namespace ${namespace}`}.\n`);
  return 0;
};

export const copyImages: CommandFunction = async (context, images) => {
  const { io, signal } = context;
  const { namespace } = await context.session();
  const tools = await copyTools(context);
  await installForLocalNodes(context, ['registry']);
  return eachReported(context, images, async (image) => {
    const onOutput = (line: string): void => io.err(`${stripVTControlCharacters(line)}\n`);
    const { copied } = await copyImage({ ...tools, namespace, image, always: true, signal, onOutput });
    io.out(
      copied
        ? `${image} stored in namespace ${namespace}\n`
        : `${image} unchanged: it is the namespace's own image\n`,
    );
  });
};

export const deleteImages: CommandFunction<{ force?: boolean }> = async (
  context,
  images,
  { force = false },
) => {
  const { client, namespace } = await context.session();
  return eachReported(context, images, async (image) => {
    await deleteStoredImage({ client, namespace, signal: context.signal }, image, { force });
    context.io.out(`${image} deleted\n`);
  });
};

export const pruneImages: CommandFunction<ImageOptions> = async (context, args, options) => {
  const { stored, buildCache, allNamespaces } = options;
  refuseNodeFlag(options);
  if (allNamespaces && !stored) throw new UsageError('--all-namespaces needs --stored');
  if (!stored && !buildCache) return pruneNodeImages(context, args, options);
  if (buildCache) await pruneBuildCache(context);
  if (stored) await pruneRegistry(context, options);
  return 0;
};

async function pruneRegistry(context: CommandContext, { allNamespaces }: ImageOptions): Promise<void> {
  const { io, signal } = context;
  const session = await context.session();
  const { client } = session;
  const versions = await listStoredImages(client, allNamespaces ? undefined : session.namespace);
  for (const namespace of new Set(versions.map((version) => version.namespace)))
    for (const image of await pruneStoredImages({ client, namespace, signal }))
      io.out(`${image} deleted from namespace ${namespace}\n`);
  try {
    io.out(`${formatMebibytes(await collectGarbage(session))} freed\n`);
  } catch (error) {
    if (!hasReason(error, 'Forbidden')) throw error;
    const freedBytes = await collectNamespaceGarbage(client, session.namespace);
    if (freedBytes === undefined)
      io.err('The space of deleted images is freed when a cluster administrator runs this command.\n');
    else io.out(`${formatMebibytes(freedBytes)} freed in namespace ${session.namespace}\n`);
  }
}

function refuseNodeFlag({ node, stored, allNamespaces, buildCache }: ImageOptions): void {
  if (node && (stored || allNamespaces || buildCache))
    throw new UsageError('--node applies only to the images on the nodes; omit it or the other flags');
}
