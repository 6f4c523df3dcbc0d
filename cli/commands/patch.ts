/**
 * `gantry patch`: updates fields with a JSON or YAML patch. Lists of objects are merged by key (containers by
 * name, for example), and other lists are replaced. --type=merge replaces all lists.
 */

import { readFile } from 'node:fs/promises';
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, Patch } from '../../client/client.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import { isUnchanged } from '../../operations/objects/unchanged.ts';
import type { CommandFunction } from '../command.ts';
import { dryRunSuffix, parseDryRun, type WriteOptions, writeParameters } from '../manifests/dry-run.ts';
import { eachReported } from '../output/failure.ts';
import { parseOutputFormat, printObjects } from '../output/output-format.ts';
import { differingLists } from './patch-default.ts';

export interface PatchOptions extends WriteOptions {
  patch?: string;
  patchFile?: string;
  type?: string;
  subresource?: string;
  output?: string;
}

export const patch: CommandFunction<PatchOptions> = async (context, args, options) => {
  const change = await readPatch(options);
  const subresource = parseSubresource(options.subresource);
  const format = parseOutputFormat(options.output);
  const session = await context.session();
  const objects = await namedObjects(args, session);
  const dryRun = parseDryRun(options.dryRun);
  if (dryRun === 'client')
    throw new UsageError(
      '--dry-run=client is not supported, because patches are applied by the server; use --dry-run=server',
    );
  return eachReported(context, objects, async ({ resource, key }) => {
    const before = await session.client.get(resource, key);
    const parameters = { ...writeParameters(options, 'kubectl-patch'), subresource };
    const replaced = await withListsReplaced(session.client, { resource, key }, change, parameters);
    const object = await patched(session.client, { resource, key }, change, parameters);
    const lists = replaced ? differingLists(change.body, [object, replaced]) : [];
    if (lists.length > 0)
      context.io.err(
        `Warning: ${shownName(resource, key.name)}: the items of ${lists.join(', ')} were merged by key, where earlier releases replaced the list; pass --type=merge to replace it, or --type=strategic to merge without this warning\n`,
      );
    if (format.type !== 'table')
      return printObjects(context.io, [{ resource, object }], { format, single: true });
    const same = dryRun === 'none' && isUnchanged(before, object, change);
    context.io.out(
      `${shownName(resource, key.name)} patched${same ? ' (no change)' : ''}${dryRunSuffix(dryRun)}\n`,
    );
  });
};

/**
 * Previews what the patch would do if it replaced lists (--type=merge), as `gantry patch` did by default in
 * earlier releases. The default is now a strategic merge, which merges lists by key. The caller compares the
 * two results and warns if they differ.
 *
 * Returns undefined if the preview, a dry run, fails. Also returns undefined if no warning is needed, because
 * the user passed --type or the patch is not being sent as a strategic merge.
 */
async function withListsReplaced(
  client: Client,
  { resource, key }: Located,
  { hasExplicitType, ...patch }: RequestedPatch,
  parameters: Parameters<Client['patch']>[3],
): Promise<AnyObject | undefined> {
  if (hasExplicitType || patch.type !== 'strategic') return undefined;
  return client
    .patch(resource, key, { ...patch, type: 'merge' }, { ...parameters, dryRun: true })
    .catch(() => undefined);
}

/**
 * Applies the patch. Custom resources do not support strategic merge patches, so this falls back to a merge
 * patch unless the user specified --type.
 */
async function patched(
  client: Client,
  { resource, key }: Located,
  { hasExplicitType, ...patch }: RequestedPatch,
  parameters: Parameters<Client['patch']>[3],
): Promise<AnyObject> {
  try {
    return await client.patch(resource, key, patch, parameters);
  } catch (error) {
    if (hasExplicitType || patch.type !== 'strategic' || !hasReason(error, 'UnsupportedMediaType'))
      throw error;
    return client.patch(resource, key, { ...patch, type: 'merge' }, parameters);
  }
}

type RequestedPatch = Patch & {
  /** Whether the user specified --type. */
  hasExplicitType: boolean;
};

async function readPatch({ patch: text, patchFile, type }: PatchOptions): Promise<RequestedPatch> {
  if ((text === undefined) === (patchFile === undefined))
    throw new UsageError(`specify the patch with either -p '{"spec":…}' or --patch-file`);
  const source = text ?? decodeLeniently(await readFile(patchFile ?? ''));
  const { fromYaml } = await import('../../operations/apply/yaml-text.ts');
  let body: unknown;
  try {
    body = fromYaml(source);
  } catch (error) {
    throw new UsageError(
      `the patch is neither JSON nor YAML: ${error instanceof Error ? error.message : error}`,
    );
  }
  const hasExplicitType = type !== undefined;
  if (type === 'json' && Array.isArray(body)) return { type, body, hasExplicitType };
  const isObject = typeof body === 'object' && body !== null && !Array.isArray(body);
  if (isObject && (type === undefined || type === 'merge' || type === 'strategic'))
    return {
      type: type ?? (hasObjectsInLists(body) ? 'strategic' : 'merge'),
      body: body as Record<string, unknown>,
      hasExplicitType,
    };
  throw new UsageError('the patch must be an object, or a list of operations with --type=json');
}

function hasObjectsInLists(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const inside = Object.values(value);
  return inside.some(
    (item) => (Array.isArray(value) && typeof item === 'object' && item !== null) || hasObjectsInLists(item),
  );
}

function parseSubresource(word: string | undefined): 'status' | 'scale' | 'resize' | undefined {
  if (word === undefined || word === 'status' || word === 'scale' || word === 'resize') return word;
  throw new UsageError('--subresource: expected status, scale or resize');
}
