/** Inspects an image archive to find its format and the names of the images it contains. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { normalReference } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { tryCommand } from '../../command.ts';

export interface ArchivedImage {
  /**
   * The image's location in skopeo syntax, which consists of a transport and a path. If the archive contains
   * several images, the location also has a suffix that selects one of them.
   */
  source: string;
  names: string[];
}

interface OciIndex {
  manifests: { annotations?: Record<string, string> }[];
}

const refNameAnnotation = 'org.opencontainers.image.ref.name';
/**
 * The annotation in which containerd stores the full image name when it exports an archive. In such archives,
 * the standard `ref.name` annotation holds only the tag.
 */
const imageNameAnnotation = 'io.containerd.image.name';

/**
 * Lists the images in the archive at `path`, which must not contain colons. If `name` is set, the archive
 * must contain a single image, and that image gets this name.
 */
export async function archiveContents(path: string, name?: string): Promise<ArchivedImage[]> {
  const isDirectory = (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
  const index = isDirectory
    ? await readFile(join(path, 'index.json'), 'utf8').catch(ifMissing(undefined))
    : ((await member(path, 'index.json')) ?? (await member(path, './index.json')));
  const docker = isDirectory ? undefined : await member(path, 'manifest.json');
  const images =
    docker !== undefined
      ? dockerImages(path, parse(docker))
      : index !== undefined
        ? ociImages(`${isDirectory ? 'oci' : 'oci-archive'}:${path}`, parse(index))
        : undefined;
  if (!images?.length)
    throw new ApiError(
      'BadRequest',
      'not a valid image archive: expected a tar file from "docker save" or of an OCI layout',
    );
  return named(images, name);
}

function dockerImages(path: string, manifest: { RepoTags?: string[] | null }[]): ArchivedImage[] {
  return manifest.map(({ RepoTags }, position) => ({
    source: `docker-archive:${path}:@${position}`,
    names: RepoTags ?? [],
  }));
}

function ociImages(source: string, { manifests }: OciIndex): ArchivedImage[] {
  return manifests.map(({ annotations = {} }) => {
    const reference = annotations[refNameAnnotation];
    const name = annotations[imageNameAnnotation] ?? reference;
    const which = manifests.length > 1 && reference !== undefined ? `:${reference}` : '';
    return { source: `${source}${which}`, names: name === undefined ? [] : [name] };
  });
}

function named(images: ArchivedImage[], name: string | undefined): ArchivedImage[] {
  if (name !== undefined && images.length > 1)
    throw new ApiError(
      'BadRequest',
      `--name cannot be used with an archive that contains ${images.length} images`,
    );
  return images.map(({ source, names }) => {
    const wanted = name === undefined ? names : [name];
    if (wanted.length === 0)
      throw new ApiError('BadRequest', 'an image in the archive has no name: give it one with --name');
    return { source, names: wanted.map(valid) };
  });
}

function valid(name: string): string {
  const normal = normalReference(name);
  if (normal !== undefined) return normal;
  throw new ApiError(
    'BadRequest',
    `${JSON.stringify(name)} is not a valid image reference; expected a name such as busybox:1.36`,
  );
}

async function member(path: string, name: string): Promise<string | undefined> {
  const { exitCode, stdout } = await tryCommand('tar', ['-xOf', path, '--', name]);
  return exitCode === 0 ? stdout : undefined;
}

function parse<T>(text: string): T {
  try {
    return JSON.parse(text);
  } catch {
    throw new ApiError(
      'BadRequest',
      'the manifest.json or index.json of the image archive is not valid JSON',
    );
  }
}
