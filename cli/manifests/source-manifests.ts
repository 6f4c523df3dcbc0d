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
  return previewManifests(context, await convertSources(context, options), options);
}

async function previewManifests(
  context: CommandContext,
  sources: ConvertedSources,
  options: FileOptions,
): Promise<Manifest[]> {
  const manifests = await markedManifests(context, sources, options);
  if (!sources.conversion) return manifests;
  const { previewProject } = await import('../compose/deploy.ts');
  return [...manifests, ...(await previewProject(context, sources.conversion))];
}

/** The application that the files form: that of the Compose project, or the one that --project-name names. */
export interface NamedApplication {
  name: string;
  project: Conversion['project'] | undefined;
}

function applicationOf(
  { conversion }: ConvertedSources,
  { projectName }: FileOptions,
): NamedApplication | undefined {
  const name = conversion?.project.name ?? projectName;
  return name === undefined ? undefined : { name, project: conversion?.project };
}

async function markedManifests(
  context: CommandContext,
  sources: ConvertedSources,
  options: FileOptions,
): Promise<Manifest[]> {
  const application = applicationOf(sources, options);
  if (!application || sources.manifests.length === 0) return sources.manifests;
  const { markManifests } = await import('../../operations/apps/membership.ts');
  const { namespace } = await context.session();
  return markManifests(sources.manifests, { namespace, name: application.name });
}

/** Calls `write` with the manifests, once the cluster has their images and files. Returns the exit code. */
export async function writeManifests(
  context: CommandContext,
  options: FileOptions & WriteOptions & { wait?: boolean; output?: string; sources?: ConvertedSources },
  write: (manifests: Manifest[], application: NamedApplication | undefined) => Promise<number>,
): Promise<number> {
  const isDryRun = parseDryRun(options.dryRun) !== 'none';
  const sources = options.sources ?? (await convertSources(context, options));
  const application = applicationOf(sources, options);
  if (isDryRun) return write(await previewManifests(context, sources, options), application);
  const manifests = await markedManifests(context, sources, options);
  if (!sources.conversion) return write(manifests, application);
  const { deployProject } = await import('../compose/deploy.ts');
  return deployProject(context, sources.conversion, {
    ...options,
    write: (converted) => write([...manifests, ...converted], application),
  });
}
