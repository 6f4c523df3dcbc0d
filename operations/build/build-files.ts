/** Finds and reads the Dockerfile and the ignore file of a build, by Docker's rules. */
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { ifMissing, messageOf } from '../../lib/errors.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { type IgnoreRule, parseDockerignore } from './dockerignore.ts';

export interface BuildSource {
  /** The directory whose files the Dockerfile can copy. */
  context: string;
  /** Defaults to the Dockerfile or Containerfile in `context`. */
  dockerfile?: { path: string } | { text: string };
}

export interface BuildFiles {
  dockerfile: string;
  ignoreRules: IgnoreRule[];
}

/** Throws ApiError BadRequest with the path of a missing or unreadable file. */
export async function readBuildFiles({ context, dockerfile }: BuildSource): Promise<BuildFiles> {
  if (!(await stat(context).catch(ifMissing(undefined)))?.isDirectory())
    throw new ApiError('BadRequest', `the build context ${context} is not a directory`);
  const source = dockerfile ?? { path: defaultDockerfile(context) };
  const ignoreFile = [
    ...('path' in source ? [`${source.path}.dockerignore`] : []),
    join(context, '.dockerignore'),
    join(context, '.containerignore'),
  ].find(existsSync);
  return {
    dockerfile: 'path' in source ? await readText(source.path) : source.text,
    ignoreRules: ignoreFile === undefined ? [] : parseDockerignore(await readText(ignoreFile), ignoreFile),
  };
}

function defaultDockerfile(context: string): string {
  const path = ['Dockerfile', 'dockerfile', 'Containerfile']
    .map((name) => join(context, name))
    .find(existsSync);
  if (path !== undefined) return path;
  throw new ApiError(
    'BadRequest',
    `${context} has no Dockerfile; create one, or specify the path of another file`,
  );
}

async function readText(path: string): Promise<string> {
  try {
    return decodeText(await readFile(path)).replaceAll('\r\n', '\n');
  } catch (error) {
    throw new ApiError('BadRequest', `${path}: ${existsSync(path) ? messageOf(error) : 'no such file'}`);
  }
}
