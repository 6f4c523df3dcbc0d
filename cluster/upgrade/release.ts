/**
 * A build of Gantry that a cluster is to run: from a checkout, an installed package, or an archive of one, as people have it.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Output } from '../output.ts';

export interface Release {
  /** With dist/ and what that needs. */
  directory: string;
  /** `0.1.0+1a2b3c4` */
  version: string;
}

/** `path`: a directory or an archive. `body` gets it built; what was unpacked goes afterwards. Throws ApiError BadRequest. */
export async function withRelease<T>(
  path: string,
  output: Pick<Output, 'err'>,
  body: (release: Release) => Promise<T>,
): Promise<T> {
  const found = await stat(path).catch(() => undefined);
  if (!found) throw new ApiError('BadRequest', `--to ${path}: there is no such file or directory`);
  if (found.isDirectory()) return body(await buildIn(resolve(path), output));
  const scratch = await mkdtemp(join(tmpdir(), 'gantry-release-'));
  try {
    const { exitCode, stderr } = await execa('tar', ['-xf', path, '-C', scratch, '--no-same-owner'], {
      reject: false,
    });
    if (exitCode !== 0) throw new ApiError('BadRequest', `--to ${path} is no archive: ${stderr.trim()}`);
    const names = await readdir(scratch);
    const directory = names.length === 1 ? join(scratch, names[0]!) : scratch;
    if (!existsSync(join(directory, 'build.mjs')) && !existsSync(join(directory, 'node_modules')))
      await installDependencies(directory, path);
    return await body(await buildIn(directory, output));
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Sources are built first, where they have changed since. */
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

/** Tries whether it runs here. Throws ApiError BadRequest when it does not. */
export async function versionOf(directory: string): Promise<string> {
  const main = join(directory, 'dist/cli/main.js');
  if (!existsSync(main)) throw new ApiError('BadRequest', `there is no build of Gantry in ${directory}`);
  const { exitCode, stdout, stderr } = await execa(
    process.execPath,
    [main, 'version', '--client', '-o', 'json'],
    { reject: false },
  );
  const problem = (why: string): ApiError =>
    new ApiError('BadRequest', `the build in ${directory} does not run: ${why}`);
  if (exitCode !== 0) throw problem(stderr.trim().split('\n').slice(-8).join('\n'));
  const { gitVersion } = (JSON.parse(stdout) as { clientVersion: { gitVersion: string } }).clientVersion;
  if (!/^v[\d.]+\+\w+$/.test(gitVersion)) throw problem(`it calls itself ${gitVersion}`);
  return gitVersion.slice(1);
}

/** As `npm pack` makes them, archives have no dependencies. */
async function installDependencies(directory: string, path: string): Promise<void> {
  const flags = ['--omit=dev', '--omit=optional', '--ignore-scripts', '--no-audit', '--no-fund'];
  const { exitCode, stderr } = await execa('npm', ['install', ...flags, '--loglevel=error'], {
    cwd: directory,
    reject: false,
  });
  if (exitCode !== 0)
    throw new ApiError('BadRequest', `npm could not install what ${path} depends on: ${stderr.trim()}`);
}
