/** Reads and derives images in the build cache. */
import { sha256Hex } from '../../lib/sha256.ts';
import { buildah, type Runner } from './build-tools.ts';
import type { LocalImage } from './stage.ts';

interface Inspection {
  FromImageID: string;
  Docker: {
    os?: string;
    architecture?: string;
    config?: Partial<
      Record<'Env' | 'Shell' | 'OnBuild', string[] | null> &
        Record<'Volumes' | 'ExposedPorts', object | null> & { WorkingDir: string }
    >;
  };
}

/** Throws ApiError if the cache has no such image. */
export async function inspectImage(runner: Runner, name: string): Promise<LocalImage> {
  const lines: string[] = [];
  await buildah(runner, {
    args: ['inspect', '--type=image', name],
    failure: `cannot read the image ${name}`,
    onLine: (line, stream) => stream === 'stdout' && lines.push(line),
  });
  const { FromImageID: id, Docker } = JSON.parse(lines.join('\n')) as Inspection;
  const { os, architecture, config = {} } = Docker;
  return {
    id,
    platform: `${os}/${architecture}`,
    env: config.Env ?? [],
    workdir: config.WorkingDir ?? '',
    shell: config.Shell ?? undefined,
    volumes: Object.keys(config.Volumes ?? {}),
    ports: Object.keys(config.ExposedPorts ?? {}),
    triggers: config.OnBuild ?? [],
  };
}

/**
 * Returns the ID of a copy of the image, changed by flags of `buildah config`. The copy is reused, so that the layers
 * on top of it stay in the cache. The image must have no triggers, because `buildah from` runs them.
 */
export async function changedImage(
  runner: Runner,
  { id }: LocalImage,
  flags: readonly string[],
): Promise<string> {
  if (flags.length === 0) return id;
  const name = `localhost/changed:${sha256Hex(JSON.stringify([id, flags]))}`;
  const known = await inspectImage(runner, name).catch(() => undefined);
  if (known) return known.id;
  const run = (...args: string[]): Promise<string> =>
    buildah(runner, { args, failure: 'cannot prepare a base image' });
  const container = await run('from', '--quiet', '--pull=never', '--format=docker', id);
  try {
    await run('config', ...flags, container);
    return await run('commit', '--quiet', '--format=docker', container, name);
  } finally {
    await run('rm', container);
  }
}
