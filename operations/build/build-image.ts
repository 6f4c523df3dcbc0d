/** Builds a Dockerfile on this machine or in a task, and stores the image in a namespace of the cluster. */
import { setMaxListeners } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatReference, type ImageName, pinToDigest } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { baseImages } from './base-images.ts';
import { type BuildFiles, readBuildFiles } from './build-files.ts';
import type { BuildRequest, BuildSecret, BuiltImage } from './build-request.ts';
import { buildah } from './build-tools.ts';
import { buildInCluster } from './cluster/cluster-build.ts';
import { findStored, requireReference } from './cluster-images.ts';
import { parseDockerfile } from './dockerfile.ts';
import { buildLocally } from './local-build.ts';
import { hasContent, preparePush, withRegistryLogin } from './registry-access.ts';

/** Throws ApiError. A build that fails changes no tag. */
export async function buildImage(request: BuildRequest): Promise<BuiltImage> {
  const names = namesOf(request);
  for (const secret of request.secrets ?? []) secretFlag(secret, request.env);
  const files = await readBuildFiles(request);
  if (request.builder !== 'cluster') return buildAndPush(request, files);
  // Report a syntax error before a task starts.
  parseDockerfile(files.dockerfile);
  return whilePreparingPush(request, names, (linked) => buildInCluster(linked, files));
}

/** Builds with the buildah of this machine, which is the user's or that of a builder's task. Throws ApiError. */
export async function buildAndPush(request: BuildRequest, files: BuildFiles): Promise<BuiltImage> {
  const names = namesOf(request);
  const [first, ...others] = names;
  const secretFlags = (request.secrets ?? []).map((secret) => secretFlag(secret, request.env));
  const imageId = await whilePreparingPush(request, names, (linked) =>
    buildLocally(
      { ...linked, name: formatReference(first), secretFlags, imageOf: baseImages(linked) },
      files,
    ),
  );
  const digest = await push(request, imageId, first);
  for (const name of others) await push(request, imageId, name);
  return { image: pinToDigest(first, digest), digest, tags: names.map(formatReference) };
}

/** Starts the cluster's registry while the build runs. If either fails, aborts the other. */
async function whilePreparingPush<T>(
  request: BuildRequest,
  names: readonly ImageName[],
  build: (linked: BuildRequest) => Promise<T>,
): Promise<T> {
  const failed = new AbortController();
  const linked = { ...request, signal: AbortSignal.any([request.signal, failed.signal]) };
  setMaxListeners(0, linked.signal);
  const building = build(linked);
  const activities = [building, ...names.map((name) => preparePush(linked, name))];
  await Promise.all(activities.map((activity) => activity.catch((error: unknown) => failed.abort(error))));
  failed.signal.throwIfAborted();
  return building;
}

function namesOf({ tags }: BuildRequest): [ImageName, ...ImageName[]] {
  const [first, ...others] = tags.map(parseTag);
  if (!first) throw new ApiError('BadRequest', 'the image needs a name, such as shop:2');
  return [first, ...others];
}

function parseTag(text: string): ImageName {
  const name = requireReference(text);
  if (name.digest === undefined) return name;
  throw new ApiError('BadRequest', `the name of a new image cannot have a digest: ${text}`);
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
  return `id=${secret.id},${source}`;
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
