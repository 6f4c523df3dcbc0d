/**
 * Before 1.31, buildah deletes the target of each mount after a RUN, with all that the image had there. A target that
 * exists is therefore mounted through a symbolic link, and buildah deletes only that link.
 */
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../lib/errors.ts';
import { buildah, type Runner } from './build-tools.ts';
import { errorAtLine } from './dockerfile.ts';
import { newStep, type Step, withoutWildcards } from './stage.ts';

/** The name of the additional build context that has the links. */
export const linksContext = 'gantry-links';

export interface TargetRequest {
  runner: Runner;
  /** The image in which the step runs. */
  imageId: string;
  /** The directory of `linksContext`. */
  directory: string;
}

/** Returns the step's mount targets that may exist in the image, which excludes those under /dev and /run/secrets. */
export function mountTargetsOf({ mounts = [] }: Step): string[] {
  return mounts
    .flatMap(({ options }) => options['target'] ?? [])
    .filter((path) => !/^\/(dev|run\/secrets)\//.test(path));
}

/** Returns steps that replace the RUN `step`, and mount existing targets through links. Throws ApiError BadRequest. */
export async function protectTargets(step: Step, request: TargetRequest): Promise<Step[]> {
  const targets = mountTargetsOf(step);
  const existing = await existingPaths(targets, request);
  if (existing.length === 0) return [step];
  // buildah mounts the shortest paths first, so it could mount a link before the mount that contains it.
  const nested = existing.find((path) => targets.some((other) => path.startsWith(`${other}/`)));
  if (nested)
    throw errorAtLine(
      step.line,
      `a mount inside another one, at ${nested} which the image has, needs buildah 1.31`,
    );
  const linkOf = (path: string): string => `/.gantry-mount-${existing.indexOf(path)}`;
  const folder = `${request.imageId}-${step.line}`;
  await mkdir(join(request.directory, folder), { recursive: true });
  for (const path of existing) await symlink(path, join(request.directory, folder, linkOf(path)));
  const mounts = step.mounts?.map((mount) => {
    const { target = '' } = mount.options;
    return existing.includes(target)
      ? { ...mount, options: { ...mount.options, target: linkOf(target) } }
      : mount;
  });
  return [
    { ...newStep('COPY', [folder, '/'], step), flags: [['from', linksContext]] },
    { ...step, mounts },
  ];
}

/** Returns the paths that exist in the image. Probes with `buildah copy`, which needs neither a shell nor root. */
async function existingPaths(
  paths: readonly string[],
  { runner, imageId, directory }: TargetRequest,
): Promise<string[]> {
  const ignoreFile = join(directory, 'everything');
  await writeFile(ignoreFile, '**\n');
  const run = (...args: string[]): Promise<string> =>
    buildah(runner, { args, failure: 'cannot read a layer' });
  const container = await run('from', '--quiet', 'scratch');
  try {
    const existing: string[] = [];
    for (const path of new Set(paths)) {
      const flags = [`--from=${imageId}`, '--contextdir=/', `--ignorefile=${ignoreFile}`];
      const problem = await run('copy', ...flags, container, withoutWildcards(path), '/copy').then(
        () => '',
        messageOf,
      );
      if (!/copier: stat: .*(no such file|not a directory)/.test(problem)) existing.push(path);
    }
    return existing;
  } finally {
    await run('rm', container);
  }
}
