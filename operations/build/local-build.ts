/**
 * Builds a Dockerfile into the build cache. buildah gets one stage at a time, with literal values, and refers to other
 * stages and images only by their IDs.
 *
 * Invariant: whatever a step reads is part of its text or of a copied file, and so of buildah's cache key.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { ifMissing, messageOf } from '../../lib/errors.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import type { BuildFiles, BuildSource } from './build-files.ts';
import { buildStage, type StageRequest } from './build-stage.ts';
import { buildah, type Runner, withPrivateDirectory } from './build-tools.ts';
import { type GuardedStage, guardStages } from './buildah-differences.ts';
import { withCacheRetention } from './cache-retention.ts';
import {
  type ContextFile,
  type ContextFilter,
  copyContext,
  listContext,
  matchesCopySource,
  mayMatch,
} from './context-files.ts';
import { errorAtLine, parseDockerfile } from './dockerfile.ts';
import { type EvaluationRequest, evaluateDockerfile } from './evaluate.ts';
import { upgradeAdvice } from './newer-buildah.ts';
import {
  flagOf,
  isStage,
  isUrl,
  type LocalImage,
  newStep,
  type Stage,
  type Step,
  triggersOf,
} from './stage.ts';

export interface LocalBuildRequest extends StageRequest, BuildSource, EvaluationRequest {
  labels?: Readonly<Record<string, string>>;
  /** If the context is on another machine, this creates `directory` with the files that the sources of COPY match. */
  receiveContext?(sources: readonly string[], directory: string): Promise<void>;
}

/** Returns the image's ID, which is the digest of its configuration. Throws ApiError. */
export async function buildLocally(request: LocalBuildRequest, files: BuildFiles): Promise<string> {
  return `sha256:${await withCacheRetention(request, () => buildStages(request, files))}`;
}

/** Returns the image IDs of the target and then of the other stages. */
async function buildStages(request: LocalBuildRequest, files: BuildFiles): Promise<[string, ...string[]]> {
  const { cacheDirectory, network = 'host', labels = {}, signal, receiveContext } = request;
  const target = await evaluateDockerfile(parseDockerfile(files.dockerfile), request);
  const labelWords = Object.entries(labels).map((pair) => pair.join('='));
  if (labelWords.length > 0) target.steps.push(newStep('LABEL', labelWords, target));
  const advice = upgradeAdvice({ cacheDirectory, isInTask: receiveContext !== undefined });
  const stages = guardStages({
    target,
    network,
    noCache: request.noCache ?? false,
    minorVersion: await minorVersionOf(request, advice),
    upgradeAdvice: advice,
    generation: await generationOf(request),
  });
  const filter = { context: resolve(request.context), rules: files.ignoreRules, cacheDirectory, signal };
  // Do not work in /tmp, which can be too small for a copy of the build context.
  return withPrivateDirectory(
    async (directory) => {
      const context = await prepareContext(stages, { ...filter, receiveContext }, join(directory, 'context'));
      const ids = new Map<Stage | LocalImage, string>();
      for (const stage of stages)
        ids.set(stage.stage, await buildStage(stage, { request, directory, context, ids }));
      const others = stages.filter(({ stage }) => stage !== target).map(({ stage }) => ids.get(stage)!);
      return [ids.get(target)!, ...others.reverse()];
    },
    join(cacheDirectory, 'tmp'),
  );
}

async function minorVersionOf(runner: Runner, advice: string): Promise<number> {
  const output = await buildah(runner, { args: ['--version'], failure: 'cannot run buildah' });
  const [, major, minor] = /version (\d+)\.(\d+)/.exec(output) ?? [];
  if (Number(major) > 1) return Number.POSITIVE_INFINITY;
  if (Number(minor) >= 28) return Number(minor);
  throw new ApiError(
    'BadRequest',
    `builds need buildah 1.28 or newer, and this machine has ${output}; ${advice}`,
  );
}

/** Returns a random value, stored for each build context. A --no-cache build replaces it; other builds reuse it. */
async function generationOf({
  cacheDirectory,
  context,
  noCache,
}: LocalBuildRequest): Promise<string | undefined> {
  const path = join(cacheDirectory, 'tmp', 'generations', sha256Hex(resolve(context)));
  if (!noCache) return readFile(path, 'utf8').catch(ifMissing(undefined));
  const generation = randomBytes(8).toString('hex');
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, generation);
  return generation;
}

/** Returns the directory that buildah reads: the context or, if there are ignore rules, a filtered copy of it. */
async function prepareContext(
  stages: readonly GuardedStage[],
  { receiveContext, ...filter }: Omit<ContextFilter, 'sources'> & Pick<LocalBuildRequest, 'receiveContext'>,
  copy: string,
): Promise<string> {
  const readers = stages.filter(({ stage }) => !stage.context);
  const copies = readers.flatMap(({ steps }) => steps.filter(readsContext));
  const changed = stages.flatMap(({ stage: { context } }) =>
    context?.type === 'chmod' ? context.sources : [],
  );
  const pathsOf = ({ words }: Step): string[] => words.slice(0, -1).filter((source) => !isUrl(source));
  const hasTriggers = stages.some(({ stage }) => triggersOf(stage.base).length > 0);
  const sources = hasTriggers ? ['.'] : [...copies.flatMap(pathsOf), ...changed];
  const request = { ...filter, sources, ...(receiveContext && { context: copy }) };
  try {
    await receiveContext?.(sources, copy);
    const files = await listContext(request);
    for (const { path } of files.filter(({ type, stats }) => type === 'file' && stats.mode & 0o6000)) {
      const step = copies.find(
        (each) => !flagOf(each, 'chmod') && pathsOf(each).some((source) => matchesCopySource(path, source)),
      );
      if (step)
        throw errorAtLine(
          step.line,
          `buildah would remove the setuid or setgid bit of ${path}; set the mode with --chmod, or exclude the file in .dockerignore`,
        );
    }
    for (const reader of readers)
      reader.steps = reader.steps.flatMap((step) => withoutEmptyWildcards(step, files));
    if (filter.rules.length === 0) return request.context;
    await copyContext(files, request, copy);
    return copy;
  } catch (error) {
    filter.signal.throwIfAborted();
    throw error instanceof ApiError
      ? error
      : new ApiError('BadRequest', `cannot read the build context: ${messageOf(error)}`);
  }
}

/** Removes the sources whose wildcards match no file, and the step if no source remains. */
function withoutEmptyWildcards(step: Step, files: readonly ContextFile[]): Step[] {
  const hasChangedModes = isStage(step.from) && step.from.context?.type === 'chmod';
  if (!readsContext(step) && !hasChangedModes) return [step];
  const sources = step.words
    .slice(0, -1)
    .filter((source) => isUrl(source) || !/[*?[]/.test(source) || mayMatch(files, source));
  return sources.length === 0 ? [] : [{ ...step, words: [...sources, step.words.at(-1)!] }];
}

function readsContext(step: Step): boolean {
  return ['COPY', 'ADD'].includes(step.keyword) && !step.from && !flagOf(step, 'from');
}
