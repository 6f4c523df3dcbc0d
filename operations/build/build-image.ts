/** Builds a Dockerfile with buildah on this machine, and stores the image in a namespace of the cluster. */
import { setMaxListeners } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { formatReference, type ImageName, pinToDigest } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type BaseRequest, baseImageFlags, platformFlags } from './base-images.ts';
import { type BuildFiles, type BuildSource, readBuildFiles } from './build-files.ts';
import { buildah, withPrivateDirectory } from './build-tools.ts';
import { findStored, requireReference } from './cluster-images.ts';
import { baseImagesOf, firstHeredocLine } from './dockerfile.ts';
import { hasContent, preparePush, withRegistryLogin } from './registry-access.ts';

/** A value for `RUN --mount=type=secret`, from a file or from an environment variable. */
export type BuildSecret = { id: string; file: string } | { id: string; env: string };

export interface BuildRequest extends BaseRequest, BuildSource {
  /** The image's names, such as `shop:2`. At least one is required. */
  tags: readonly string[];
  buildArgs?: Readonly<Record<string, string>>;
  /** The stage to build. Defaults to the last one. */
  target?: string;
  labels?: Readonly<Record<string, string>>;
  secrets?: readonly BuildSecret[];
  noCache?: boolean;
  /** The network of `RUN` instructions. Defaults to `host`. */
  network?: 'host' | 'none';
}

export interface BuiltImage {
  /** The first name, pinned by digest. It stays the same when the whole build comes from the cache. */
  image: string;
  digest: string;
  tags: string[];
}

/** Throws ApiError. A build that fails changes no tag. */
export async function buildImage(request: BuildRequest): Promise<BuiltImage> {
  const names = request.tags.map(parseTag);
  const [first, ...others] = names;
  if (!first) throw new ApiError('BadRequest', 'the image needs a name, such as shop:2');
  const flags = buildFlags(request);
  const files = await readBuildFiles(request);
  // The registry starts while the build runs. The first failure stops the other activity.
  const failed = new AbortController();
  const linked = { ...request, signal: AbortSignal.any([request.signal, failed.signal]) };
  setMaxListeners(0, linked.signal);
  const building = runBuild(linked, files, flags);
  const activities = [building, ...names.map((name) => preparePush(linked, name))];
  await Promise.all(activities.map((activity) => activity.catch((error: unknown) => failed.abort(error))));
  failed.signal.throwIfAborted();
  const imageId = await building;
  const digest = await push(request, imageId, first);
  for (const name of others) await push(request, imageId, name);
  return { image: pinToDigest(first, digest), digest, tags: names.map(formatReference) };
}

function parseTag(text: string): ImageName {
  const name = requireReference(text);
  if (name.digest === undefined) return name;
  throw new ApiError('BadRequest', `the name of a new image cannot have a digest: ${text}`);
}

function buildFlags(request: BuildRequest): string[] {
  const { buildArgs = {}, labels = {}, secrets = [], target, noCache, network = 'host', env } = request;
  return [
    // The OCI format would drop SHELL, HEALTHCHECK and ONBUILD.
    '--format=docker',
    '--layers',
    '--force-rm',
    '--pull=missing',
    `--network=${network}`,
    ...platformFlags(request),
    ...(noCache ? ['--no-cache'] : []),
    ...(target === undefined ? [] : [`--target=${target}`]),
    ...Object.entries(buildArgs).map(([name, value]) => `--build-arg=${name}=${value}`),
    ...Object.entries(labels).map(([name, value]) => `--label=${name}=${value}`),
    ...secrets.map((secret) => secretFlag(secret, env)),
  ];
}

function secretFlag(secret: BuildSecret, env: BuildRequest['env']): string {
  const invalid = (problem: string): ApiError =>
    new ApiError('BadRequest', `secret ${JSON.stringify(secret.id)}: ${problem}`);
  if ('file' in secret && !existsSync(secret.file)) throw invalid(`the file ${secret.file} does not exist`);
  if ('env' in secret && env[secret.env] === undefined)
    throw invalid(`the variable ${secret.env} is not set`);
  const source = 'file' in secret ? `src=${secret.file}` : `env=${secret.env}`;
  if (`${secret.id}${source}`.includes(','))
    throw invalid('buildah does not allow a comma in its ID or path');
  return `--secret=id=${secret.id},${source}`;
}

/** Returns the image's ID, which is the digest of its configuration. */
async function runBuild(
  request: BuildRequest,
  { dockerfile, ignored }: BuildFiles,
  flags: string[],
): Promise<string> {
  await requireHeredocSupport(request, dockerfile);
  const bases = await baseImageFlags(request, baseImagesOf(dockerfile, request.buildArgs ?? {}));
  return withPrivateDirectory(async (directory) => {
    const path = (name: string): string => join(directory, name);
    await writeFile(path('Dockerfile'), dockerfile);
    await writeFile(path('ignored'), ignored);
    const files = [
      `--file=${path('Dockerfile')}`,
      `--ignorefile=${path('ignored')}`,
      `--iidfile=${path('id')}`,
    ];
    await buildah(request, {
      args: ['build', ...flags, ...bases, ...files, resolve(request.context)],
      failure: `cannot build ${request.tags[0]}`,
      onLine: request.onOutput,
    });
    return `sha256:${(await readFile(path('id'), 'utf8')).trim().slice(-64)}`;
  });
}

/** An older buildah would run the lines of a here-document as instructions. */
async function requireHeredocSupport(request: BuildRequest, dockerfile: string): Promise<void> {
  const line = firstHeredocLine(dockerfile);
  if (line === undefined) return;
  const output = await buildah(request, { args: ['--version'], failure: 'cannot run buildah' });
  const [, minor] = /version 1\.(\d+)/.exec(output) ?? [];
  if (Number(minor) < 33)
    throw new ApiError(
      'BadRequest',
      `line ${line} of the Dockerfile: here-documents need buildah 1.33, and this machine has 1.${minor}; upgrade it, or move the text into a file`,
    );
}

/** Returns the digest of the stored manifest. */
async function push(request: BuildRequest, imageId: string, name: ImageName): Promise<string> {
  const { version } = await findStored(request, name);
  if (version?.configDigest === imageId && (await hasContent(request, name))) return version.digest;
  const reference = formatReference(name);
  request.onOutput(`Pushing ${reference} to the cluster`);
  return withRegistryLogin(request, async ({ urlOf, flags, env, directory }) => {
    const digestFile = join(directory, 'digest');
    await buildah(request, {
      args: [
        'push',
        '--quiet',
        `--digestfile=${digestFile}`,
        ...flags.map((flag) => `--${flag}`),
        imageId.slice(-64),
        urlOf(name),
      ],
      env,
      failure: `cannot push ${reference}`,
    });
    return (await readFile(digestFile, 'utf8')).trim();
  });
}
