/** Builds the images of a Compose project, and pulls or copies the others into a local cluster. */

import { posix, resolve } from 'node:path';
import { Job } from '../../api/kinds/resources.ts';
import { pinToDigest } from '../../api/kinds/tasks/image-reference.ts';
import { messageOf } from '../../lib/errors.ts';
import { KeyedQueue } from '../../lib/keyed-queue.ts';
import { buildImage } from '../build/build-image.ts';
import type { BuildTools } from '../build/build-tools.ts';
import { findStored, type NodeImage, requireReference } from '../build/cluster-images.ts';
import { copyImage } from '../build/copy-image.ts';
import { nodeImageSettings, pullOnNode } from '../build/pull-on-node.ts';
import { storedImageSettings } from '../build/registry-access.ts';
import { buildGroups } from './build-groups.ts';
import type { Project } from './file/project.ts';
import type { Build } from './file/service.ts';
import type { Value } from './file/value.ts';
import { warnOfImageSettings } from './image-settings.ts';
import type { ProjectObjects } from './live-objects.ts';
import { objectName } from './objects/compose-object.ts';

export interface ImageRequest {
  /** Returns the build tools. Called only if there is an image to build, pull or copy. */
  tools: (work: { builds: boolean }) => Promise<BuildTools>;
  namespace: string;
  /** Set for a local cluster. Other clusters pull each image when a task needs it. */
  local?: { isOnline: boolean; prepareCopy: () => Promise<void> } | undefined;
  signal: AbortSignal;
  onOutput: (service: string, line: string) => void;
}

/**
 * Builds and copies the images. Returns, by service name, the images that can change under one tag, pinned by
 * digest so that a change rolls out. The first failure stops the other builds.
 */
export async function provideImages(project: Project, request: ImageRequest): Promise<Map<string, string>> {
  const images = new Map<string, string>();
  const groups = buildGroups(project);
  const pulled = project.services.filter(
    (service) =>
      request.local && service.pullPolicy !== 'never' && !groups.some(({ users }) => users.includes(service)),
  );
  if (groups.length + pulled.length === 0) return images;
  const tools = await request.tools({ builds: groups.length > 0 });
  const onNodes = new Map<string, NodeImage>();
  const builds = groups.map((group) => ({
    ...group,
    options: buildOptions(group.build, project, tools.env),
  }));
  const failure = new AbortController();
  const signal = AbortSignal.any([request.signal, failure.signal]);
  const common = (name: string) => ({
    ...tools,
    namespace: request.namespace,
    signal,
    onOutput: (line: string) => request.onOutput(name, line),
  });
  let prepared: Promise<void> | undefined;
  const queue = new KeyedQueue();
  const run = (key: string, at: Value, work: () => Promise<unknown>): Promise<unknown> =>
    queue
      .run(key, work)
      .catch((error: unknown) => failure.abort(request.signal.aborted ? error : at.error(messageOf(error))));
  await Promise.all([
    // Builds of the same directory run one after another, so that later builds reuse the cached layers.
    ...builds.map(({ name, build, tags, users, options }) =>
      run(build.context, build.at, async () => {
        const { image } = await buildImage({ ...common(name), ...options, tags });
        for (const user of users) images.set(user.name, image);
      }),
    ),
    ...pulled.map(({ name, at, fields, image = '', pullPolicy }) =>
      run(image, fields.image ?? at, async () => {
        const always = pullPolicy === 'always';
        const reference = requireReference(image);
        const found = request.local?.isOnline && (await pullOnNode({ ...common(name), always }, reference));
        if (found) {
          onNodes.set(name, found);
          if (always) images.set(name, pinToDigest(reference, found.digest));
          return;
        }
        await (prepared ??= request.local?.prepareCopy());
        await copyImage({ ...common(name), image, always });
        const stored = always ? (await findStored(common(name), reference)).version : undefined;
        if (stored) images.set(name, pinToDigest(reference, stored.digest));
      }),
    ),
  ]);
  failure.signal.throwIfAborted();
  const provided = [...groups.flatMap(({ users }) => users), ...pulled];
  for (const [image, users] of Map.groupBy(provided, ({ name, image = '' }) => images.get(name) ?? image)) {
    const { name } = users[0]!;
    const found = onNodes.get(name);
    const settings = await (found
      ? nodeImageSettings(common(name), found)
      : storedImageSettings(common(name), requireReference(image)));
    for (const service of users) warnOfImageSettings(service, settings, project.warn);
  }
  return images;
}

function buildOptions(build: Build, { definitions }: Project, env: BuildTools['env']) {
  const { context, dockerfile, dockerfileInline, args, labels, target, network, noCache, pull } = build;
  const variables: Record<string, string> = {};
  const secrets = build.secrets.map((mount, index) => {
    const id = posix.basename(mount.target);
    const secret = definitions.file('secrets', mount);
    if (!('content' in secret)) throw mount.at.error('a build cannot use an external secret');
    if (secret.path) return { id, file: secret.path };
    variables[`GANTRY_BUILD_SECRET_${index}`] = secret.content.toString();
    return { id, env: `GANTRY_BUILD_SECRET_${index}` };
  });
  return {
    context,
    dockerfile: dockerfileInline
      ? { text: dockerfileInline }
      : dockerfile
        ? { path: resolve(context, dockerfile) }
        : undefined,
    buildArgs: args,
    labels,
    target,
    network,
    noCache,
    pull,
    secrets,
    env: { ...env, ...variables },
  };
}

/** Returns the pinned images that the services run now, for previews, which do not build. */
export function deployedImages(project: Project, { defined }: ProjectObjects): Map<string, string> {
  const images = new Map<string, string>();
  const built = buildGroups(project).flatMap(({ users }) => users);
  for (const service of project.services) {
    const { name, pullPolicy } = service;
    const { image } =
      defined
        .flatMap(({ resource, object }) =>
          resource === Job ? (object as Job).spec.template.spec.containers : [],
        )
        .find((container) => container.name === objectName(name)) ?? {};
    if (image?.includes('@') && (built.includes(service) || pullPolicy === 'always')) images.set(name, image);
  }
  return images;
}
