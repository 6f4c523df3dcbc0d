/**
 * `gantry image …`: manages the container images on the nodes. Several node agents may share one image
 * directory, as they do in a local cluster. Each operation is then sent to only one of those agents.
 */
import { createReadStream } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { readBody } from '../../api/meta/bounded-body.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { ifMissing } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { nodeNames, workOnNodes } from './node-work.ts';

export interface NodeOptions {
  node?: string[];
}

interface ImageItem {
  names: string[];
  digest: string;
  sizeBytes: number;
  users: string[];
}

/**
 * A directory in which images are stored. Several nodes may share one directory. `nodes` lists those nodes,
 * and `items` lists the images.
 */
interface ImageStore {
  nodes: Node[];
  items: ImageItem[];
}

const maxListBytes = 64 * 1024 * 1024;

export const listNodeImages: CommandFunction<NodeOptions> = async (context, _args, options) => {
  const stores = await imageStores(context, options);
  const rows = stores.flatMap(({ nodes, items }) =>
    items.map(({ names, digest, sizeBytes, users }) => [
      names.join(','),
      digest.slice(0, 19),
      formatMebibytes(sizeBytes),
      nodeNames(nodes),
      users.join(',') || '<none>',
    ]),
  );
  context.io.out(formatTable([['IMAGE', 'DIGEST', 'SIZE', 'NODES', 'USERS'], ...rows]));
  return 0;
};

/** Loads image archives, given with -f or as arguments, onto the nodes. */
export const loadImages: CommandFunction<NodeOptions & { filename?: string[]; as?: string }> = async (
  context,
  args,
  options,
) => {
  const archives = [...(options.filename ?? []), ...args];
  if (archives.length === 0) throw new UsageError('specify an archive to load: -f ARCHIVE.tar');
  for (const archive of archives) await requireFile(archive);
  const stores = await imageStores(context, options);
  const query = options.as === undefined ? '' : `&name=${encodeURIComponent(options.as)}`;
  return eachReported(context, archives, async (archive) => {
    const { size: length } = await stat(archive);
    const path = `/images?progress=true${query}`;
    await workOnNodes<{ items: ImageItem[] }>(context, {
      groups: stores.map(({ nodes }) => nodes),
      what: archive,
      request: () => ({ method: 'PUT', path, length, body: createReadStream(archive) }),
      onDone: ({ items }, nodes) => {
        for (const { names, digest } of items)
          context.io.out(`${names.join(', ')} loaded on ${nodeNames(nodes)} (${digest.slice(0, 19)})\n`);
      },
    });
  });
};

export const pullImages: CommandFunction<NodeOptions> = async (context, args, options) => {
  if (args.length === 0) throw new UsageError('specify an image to pull');
  const stores = await imageStores(context, options);
  return eachReported(context, args, async (reference) => {
    const path = `/images/pull?progress=true&reference=${encodeURIComponent(reference)}`;
    await workOnNodes<{ name: string; digest: string }>(context, {
      groups: stores.map(({ nodes }) => nodes),
      what: reference,
      request: () => ({ method: 'POST', path }),
      onDone: ({ name, digest }, nodes) =>
        context.io.out(`${name} pulled on ${nodeNames(nodes)} (${digest.slice(0, 19)})\n`),
    });
  });
};

export const pruneNodeImages: CommandFunction<NodeOptions> = async (context, _args, options) => {
  let freedBytes = 0;
  for (const { nodes } of await imageStores(context, options)) {
    const answer = (await requestJson(await context.session(), nodes, {
      method: 'POST',
      path: '/images/prune',
    })) as {
      removed: ImageItem[];
      freedBytes: number;
    };
    freedBytes += answer.freedBytes;
    for (const { names, digest } of answer.removed)
      context.io.out(`${names.join(', ') || digest.slice(0, 19)} removed from ${nodeNames(nodes)}\n`);
  }
  context.io.out(`${formatMebibytes(freedBytes)} freed\n`);
  return 0;
};

/** Saves an image to an archive, reading it from the first node that has it. */
export const saveImage: CommandFunction<NodeOptions & { output?: string; format: string }> = async (
  context,
  [reference],
  { output, format, ...options },
) => {
  if (reference === undefined || output === undefined)
    throw new UsageError('specify an image and an output file (-o FILE)');
  if (format !== 'oci-archive' && format !== 'docker-archive')
    throw new UsageError('--format: expected oci-archive or docker-archive');
  const session = await context.session();
  const path = `/images/archive?reference=${encodeURIComponent(reference)}&format=${format}`;
  let problem: unknown = new ApiError('NotFound', `image ${reference} not found on any node`);
  for (const { nodes } of await imageStores(context, options)) {
    try {
      const answer = await session.requestNode(nodes[0]!, { method: 'GET', path });
      // Delete the partial archive if the download fails.
      await pipeToFile(answer, output).catch(async (error: unknown) => {
        await rm(output, { force: true });
        throw error;
      });
      context.io.out(`${reference} saved to ${output}\n`);
      return 0;
    } catch (error) {
      problem = error;
    }
  }
  throw problem;
};

async function imageStores(
  context: CommandContext,
  { node: wanted = [] }: NodeOptions,
): Promise<ImageStore[]> {
  const session = await context.session();
  const { items: nodes } = await session.client.list(Node);
  const missing = wanted.find((name) => !nodes.some(({ metadata }) => metadata.name === name));
  if (missing !== undefined) throw new ApiError('NotFound', `nodes ${JSON.stringify(missing)} not found`);
  const chosen =
    wanted.length > 0
      ? nodes.filter(({ metadata }) => wanted.includes(metadata.name))
      : readyAgentNodes(nodes, context);
  if (chosen.length === 0)
    throw new ApiError(
      'NotFound',
      'no node can store images: the cluster has no ready node other than simulated ones; check the nodes with "gantry get nodes"',
    );
  const stores = new Map<string, ImageStore>();
  for (const node of chosen) {
    const answer = await requestJson(session, [node], { method: 'GET', path: '/images' });
    const { store, items } = answer as { store: string; items: ImageItem[] };
    const known = stores.get(store);
    stores.set(
      store,
      known ? { nodes: [...known.nodes, node], items: merged(known.items, items) } : { nodes: [node], items },
    );
  }
  return [...stores.values()];
}

/**
 * Returns the nodes that are Ready and have a node agent. Simulated nodes have no agent, so they are
 * excluded. Prints a warning about nodes that are not ready.
 */
function readyAgentNodes(nodes: readonly Node[], { io }: CommandContext): Node[] {
  const real = nodes.filter(({ status }) => status.daemonEndpoints !== undefined);
  const isReady = ({ status }: Node): boolean => isConditionTrue(status.conditions, 'Ready');
  const lost = real.filter((node) => !isReady(node));
  if (lost.length > 0) io.err(`Warning: skipping nodes that are not ready: ${nodeNames(lost)}\n`);
  return real.filter(isReady);
}

/**
 * Merges the image lists of two nodes that share an image directory. For each image, a node agent lists only
 * the tasks on its own node that use the image. The merged list shows the tasks of both nodes.
 */
function merged(items: ImageItem[], others: ImageItem[]): ImageItem[] {
  return items.map((item) => {
    const users = others.find(({ digest }) => digest === item.digest)?.users ?? [];
    return { ...item, users: [...new Set([...item.users, ...users])].sort() };
  });
}

async function requestJson(
  { requestNode }: Session,
  [node]: Node[],
  request: Parameters<Session['requestNode']>[1],
): Promise<unknown> {
  return JSON.parse((await readBody(await requestNode(node!, request), maxListBytes)).toString());
}

async function requireFile(archive: string): Promise<void> {
  const found = await stat(archive).catch(ifMissing(undefined));
  if (!found?.isFile()) throw new ApiError('NotFound', `${archive} is not a file`);
}
