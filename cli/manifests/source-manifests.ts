/** Gives commands the manifests for `-f`, with a Compose project converted. The Compose code loads on demand. */
import type { Manifest } from '../../operations/apply/manifest.ts';
import type { Conversion } from '../../operations/compose/objects/convert.ts';
import type { CommandContext } from '../command.ts';
import { parseDryRun, type WriteOptions } from './dry-run.ts';
import { type FileOptions, readSources } from './manifest-files.ts';

export interface ConvertedSources {
  manifests: Manifest[];
  conversion?: Conversion;
}

/**
 * Reads the files and converts a Compose project. Throws for the errors that can be found without a cluster. Unless
 * `local` is given, the kubeconfig context decides whether the project is converted for a local cluster.
 */
export async function convertSources(
  context: CommandContext,
  options: FileOptions & { local?: boolean },
): Promise<ConvertedSources> {
  const { manifests, project } = await readSources(context, options);
  if (!project) return { manifests };
  const { convertProject } = await import('../../operations/compose/objects/convert.ts');
  const { localClusterOf } = await import('../compose/local-target.ts');
  const local = options.local ?? (await localClusterOf(context)) !== undefined;
  return { manifests, conversion: await convertProject(project, { local }) };
}

/** Returns the manifests for a command that changes nothing, such as `diff`. Builds no Compose images. */
export async function readManifests(context: CommandContext, options: FileOptions): Promise<Manifest[]> {
  const { manifests, conversion } = await convertSources(context, options);
  if (!conversion) return manifests;
  const { previewProject } = await import('../compose/deploy.ts');
  return [...manifests, ...(await previewProject(context, conversion))];
}

/** Calls `write` with the manifests, once the cluster has their images and files. Returns the exit code. */
export async function writeManifests(
  context: CommandContext,
  options: FileOptions & WriteOptions & { wait?: boolean; output?: string; sources?: ConvertedSources },
  write: (manifests: Manifest[]) => Promise<number>,
): Promise<number> {
  if (parseDryRun(options.dryRun) !== 'none') return write(await readManifests(context, options));
  const { manifests, conversion } = options.sources ?? (await convertSources(context, options));
  if (!conversion) return write(manifests);
  const { deployProject } = await import('../compose/deploy.ts');
  return deployProject(context, conversion, {
    ...options,
    write: (converted) => write([...manifests, ...converted]),
  });
}
