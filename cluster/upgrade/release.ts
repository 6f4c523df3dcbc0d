/**
 * Prepares the Gantry build that a cluster is upgraded to, from the release archive, a source checkout, an installed
 * package, or an archive of these.
 */
import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';
import { firstErrors, isDiskFull, tarEnvironment } from '../../lib/archive/tar-failure.ts';
import { ifMissing } from '../../lib/errors.ts';
import { withTemporaryDirectory } from '../../lib/temporary-directory.ts';
import type { Output } from '../output.ts';
import { fullTemporaryDirectory } from './pack-release.ts';

export interface Release {
  /** The directory that contains dist/ and its dependencies. */
  directory: string;
  /** The version, such as `0.2.0+1a2b3c4`. */
  version: string;
}

/**
 * Prepares the Gantry release at `path`, which is a directory or an archive, and calls the callback `body`
 * with it. An archive is unpacked, and sources are built if necessary. The unpacked files are deleted
 * afterwards. Throws ApiError BadRequest if the release is unusable.
 */
export async function withRelease<T>(
  path: string,
  output: Pick<Output, 'err'>,
  body: (release: Release) => Promise<T>,
): Promise<T> {
  const found = await stat(path).catch(ifMissing(undefined));
  if (!found) throw new ApiError('BadRequest', `--to ${path}: there is no such file or directory`);
  if (found.isDirectory()) return body(await buildIn(resolve(path), output));
  return withTemporaryDirectory('release', async (scratch) => {
    const { exitCode, stderr } = await execa('tar', ['-xf', path, '-C', scratch, '--no-same-owner'], {
      env: tarEnvironment,
      reject: false,
    });
    if (isDiskFull(stderr)) throw fullTemporaryDirectory();
    if (exitCode !== 0)
      throw new ApiError('BadRequest', `--to ${path} is not a valid archive: ${firstErrors(stderr)}`);
    const names = await readdir(scratch);
    const directory = names.length === 1 ? join(scratch, names[0]!) : scratch;
    if (!existsSync(join(directory, 'build.mjs')) && !existsSync(join(directory, 'node_modules')))
      await installDependencies(directory, path);
    return await body(await buildIn(directory, output));
  });
}

/** Returns the release in `directory`. A source checkout is rebuilt first if its sources have changed. */
async function buildIn(directory: string, output: Pick<Output, 'err'>): Promise<Release> {
  const launcher = join(directory, 'gantry');
  if (existsSync(join(directory, 'build.mjs')) && existsSync(launcher)) {
    const { exitCode, stderr } = await execa('sh', [launcher, 'version', '--client'], { reject: false });
    if (exitCode !== 0)
      throw new ApiError('BadRequest', `the sources in ${directory} cannot be built: ${stderr.trim()}`);
    if (stderr !== '') output.err(`${stderr}\n`);
  }
  return { directory, version: await versionOf(directory) };
}

/**
 * Returns the version of the Gantry build in `directory`, by running that build's CLI. Throws ApiError
 * BadRequest if the build does not run on this machine.
 */
export async function versionOf(directory: string, node: string = process.execPath): Promise<string> {
  const main = join(directory, 'dist/cli/main.js');
  if (!existsSync(main)) throw new ApiError('BadRequest', `there is no build of Gantry in ${directory}`);
  const { exitCode, stdout, stderr, shortMessage } = await execa(
    node,
    [main, 'version', '--client', '-o', 'json'],
    { reject: false },
  );
  const problem = (why: string): ApiError =>
    new ApiError('BadRequest', `the Gantry build in ${directory} does not run: ${why}`);
  if (exitCode !== 0) throw problem(stderr.trim().split('\n').slice(-8).join('\n') || `${shortMessage}`);
  const { gitVersion } = (JSON.parse(stdout) as { clientVersion: { gitVersion: string } }).clientVersion;
  if (!/^v[\d.]+\+\w+$/.test(gitVersion))
    throw problem(
      `'gantry version' reports ${gitVersion}, but a version of the form v1.2.3+build is required`,
    );
  return gitVersion.slice(1);
}

/** Installs the dependencies of an unpacked archive, because `npm pack` does not include them. */
async function installDependencies(directory: string, path: string): Promise<void> {
  const flags = ['--omit=dev', '--omit=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
  const { exitCode, stderr } = await execa('npm', ['install', ...flags, '--loglevel=error'], {
    cwd: directory,
    reject: false,
  });
  if (exitCode !== 0)
    throw new ApiError('BadRequest', `npm could not install the dependencies of ${path}: ${stderr.trim()}`);
}
