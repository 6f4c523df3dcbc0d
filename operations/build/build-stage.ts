/** Runs buildah on one stage, and reports its progress and errors in terms of the user's Dockerfile. */
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { weightFlags } from './build-priority.ts';
import { buildah, type Runner } from './build-tools.ts';
import { type GuardedStage, sourcesOf } from './buildah-differences.ts';
import { changedImage } from './local-images.ts';
import { linksContext, mountTargetsOf, protectTargets } from './mount-targets.ts';
import { limitFlags } from './process-limits.ts';
import { isStage, type LocalImage, type Stage, type Step, triggersOf } from './stage.ts';
import { createStageContext } from './stage-context.ts';
import { passedArguments, stepText } from './stage-text.ts';
import { emptyContext } from './workarounds.ts';

export interface StageRequest extends Runner {
  /** The image's name in messages. */
  name: string;
  context: string;
  buildArgs?: Readonly<Record<string, string>>;
  /** The values of buildah's `--secret`. */
  secretFlags?: readonly string[];
  noCache?: boolean;
  /** The network of `RUN` instructions. Defaults to `host`. */
  network?: 'host' | 'none';
  onOutput: (line: string) => void;
}

export interface Workspace {
  request: StageRequest;
  /** A temporary directory, which is deleted after the build. */
  directory: string;
  /** The build context without its ignored files. */
  context: string;
  /** The image IDs of the stages that have been built, and of the images that those stages read. */
  ids: Map<Stage | LocalImage, string>;
}

/** The steps for one run of buildah. */
interface Part {
  /** The ID of the base image, or undefined for `FROM scratch`. */
  baseId: string | undefined;
  triggers: string[];
  steps: Step[];
}

/** Returns the image's ID without `sha256:`. Throws ApiError. */
export async function buildStage(guarded: GuardedStage, outer: Workspace): Promise<string> {
  const { request, ids } = outer;
  const { base, title, line } = guarded.stage;
  const workspace = { ...outer, directory: await stageDirectory(guarded.stage, outer) };
  for (const source of sourcesOf(guarded)) if (!isStage(source)) ids.set(source, source.id);
  if (title) request.onOutput(`Line ${line}: ${title}`);
  const baseId = isStage(base)
    ? ids.get(base)
    : base && (await changedImage(request, base, guarded.baseChanges));
  let part: Part = { baseId, triggers: triggersOf(base), steps: [] };
  for (const step of guarded.steps) {
    if (!guarded.protectsMountTargets || mountTargetsOf(step).length === 0) {
      part.steps.push(step);
      continue;
    }
    const imageId = await buildPart(part, guarded, workspace);
    // Repeat ARG and CMD in the next part: its FROM clears the arguments, and an ENTRYPOINT clears an inherited
    // CMD.
    const repeated = part.steps.filter(({ keyword }) => keyword === 'ARG' || keyword === 'CMD');
    const run = await protectTargets(step, {
      runner: request,
      imageId,
      directory: join(workspace.directory, 'links'),
    });
    part = {
      baseId: imageId,
      triggers: [],
      steps: [...repeated.map((each) => ({ ...each, written: undefined })), ...run],
    };
  }
  return buildPart(part, guarded, workspace);
}

async function stageDirectory({ context, line }: Stage, workspace: Workspace): Promise<string> {
  const directory = await mkdtemp(join(workspace.directory, 'stage-'));
  for (const name of ['empty', 'links']) await mkdir(join(directory, name));
  await writeFile(join(directory, 'ignored'), '');
  const place = {
    ...workspace.request,
    directory: join(directory, 'files'),
    context: workspace.context,
    line,
  };
  if (context) await createStageContext(context, place);
  return directory;
}

async function buildPart(
  part: Part,
  { stage, skipsCache, setsLimits }: GuardedStage,
  workspace: Workspace,
): Promise<string> {
  const { baseId, triggers, steps } = part;
  const { request, directory, ids } = workspace;
  if (baseId && steps.length + triggers.length === 0) return baseId;
  const path = (name: string): string => join(directory, name);
  const lines = [`FROM ${baseId ?? 'scratch'}`, ...steps.map((step) => stepText(step, ids))];
  await writeFile(path('Dockerfile'), lines.join('\n'));
  const { line } = stage;
  const progress = new Progress(
    [{ line }, ...triggers.map((text) => ({ line, written: `ONBUILD ${text}` })), ...steps],
    request,
  );
  const args = [
    'build',
    ...buildFlags(part, request),
    ...(setsLimits ? limitFlags() : []),
    ...(await weightFlags()),
    ...(baseId ? [] : [`--platform=${stage.platform}`]),
    ...(skipsCache && triggers.length > 0 ? ['--no-cache'] : []),
    `--file=${path('Dockerfile')}`,
    `--ignorefile=${path('ignored')}`,
    `--iidfile=${path('id')}`,
    `--build-context=${emptyContext}=${path('empty')}`,
    `--build-context=${linksContext}=${path('links')}`,
    stage.context ? path('files') : workspace.context,
  ];
  try {
    await buildah(request, {
      args,
      failure: `cannot build ${request.name}`,
      onLine: (text) => progress.onLine(text),
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw new ApiError(
      'BadRequest',
      progress.located(error.message).replaceAll(workspace.context, resolve(request.context)),
    );
  }
  return (await readFile(path('id'), 'utf8')).trim().slice(-64);
}

function buildFlags({ triggers, steps }: Part, request: StageRequest): string[] {
  const { buildArgs = {}, secretFlags = [], network = 'host' } = request;
  // Pass the build arguments only if the base image has ONBUILD triggers, because the steps already contain their
  // values. Always pass the proxy variables, which apply without an ARG.
  const passed = Object.entries(buildArgs).filter(
    ([name]) => triggers.length > 0 || /^(https?|ftp|no|all)_proxy$/i.test(name),
  );
  return [
    // The OCI format would drop SHELL, HEALTHCHECK and ONBUILD.
    '--format=docker',
    '--layers',
    '--force-rm',
    '--pull=never',
    `--network=${network}`,
    ...passed.map(([name, value]) => `--build-arg=${name}=${value}`),
    ...passedArguments(steps).map((assignment) => `--build-arg=${assignment}`),
    ...secretFlags.map((secret) => `--secret=${secret}`),
  ];
}

/** Prints progress with the Dockerfile's own instructions, because buildah's steps contain argument values. */
class Progress {
  readonly #steps: readonly Pick<Step, 'line' | 'written'>[];
  readonly #request: StageRequest;
  #index = -1;

  constructor(steps: readonly Pick<Step, 'line' | 'written'>[], request: StageRequest) {
    this.#steps = steps;
    this.#request = request;
  }

  onLine(text: string): void {
    const { onOutput, noCache } = this.#request;
    // buildah's STEP marker can start in the middle of a line, if the output of a RUN did not end with a line break.
    const at = text.search(new RegExp(`STEP ${this.#index + 2}(/\\d+)?: [A-Z]+ `));
    if (at !== -1) this.#index++;
    const { line, written } = this.#steps[this.#index] ?? {};
    if (at > 0) onOutput(text.slice(0, at));
    if (at !== -1) {
      if (written) onOutput(`Line ${line}: ${written}`);
    } else if (text.startsWith('--> Using cache')) {
      if (written && !noCache) onOutput('--> Using cache');
    } else if (!/^(COMMIT|--> [a-f0-9]{11,64}|\[Warning] one or more build args .*)$/.test(text))
      onOutput(text);
  }

  located(message: string): string {
    const { line, written } = this.#steps[this.#index] ?? this.#steps[0]!;
    const place = `line ${line} of the Dockerfile${written ? ` (${written.slice(0, 80)})` : ''}`;
    return message.replace(/: (building at STEP ".*?": )?/, () => `: ${place}: `);
  }
}
