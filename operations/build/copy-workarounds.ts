/** Rewrites the forms of COPY and ADD that buildah lacks or reads differently. Pure functions. */
import { posix } from 'node:path';
import { errorAtLine } from './dockerfile.ts';
import {
  flagOf,
  isStage,
  isUrl,
  newStep,
  type Stage,
  type StageContext,
  type Step,
  withoutWildcards,
} from './stage.ts';
import { withinRoot } from './stage-state.ts';
import { applyMode, isSymbolicMode } from './symbolic-mode.ts';

const downloadMode = 0o600;

function withoutFlags(step: Step, ...names: string[]): Step {
  return { ...step, flags: step.flags.filter(([name]) => !names.includes(name)) };
}

/** Returns one step for each source. Only the first shows in the progress. */
function stepPerSource(step: Step): Step[] {
  return step.words.slice(0, -1).map((source, index) => ({
    ...step,
    written: index === 0 ? step.written : undefined,
    words: [source, step.words.at(-1)!],
  }));
}

function stageWith(context: StageContext, step: Step, { platform }: Stage): Stage {
  return { line: step.line, platform, base: undefined, context, steps: [newStep('COPY', ['.', '/'], step)] };
}

function isGitUrl(source: string): boolean {
  return isUrl(source) && (!source.startsWith('http') || /\.git([#?].*)?$/.test(source));
}

/** Turns `ADD` of a repository into a copy from a stage that has its checkout. */
export function withoutGitSources(step: Step, stage: Stage): Step[] {
  if (step.keyword !== 'ADD') return [step];
  if (!step.words.some(isGitUrl)) return [withoutFlags(step, 'keep-git-dir')];
  return stepPerSource(step).map((each) => {
    const [source = '', destination = ''] = each.words;
    if (!isGitUrl(source)) return withoutFlags(each, 'keep-git-dir');
    const [, url = '', ref, directory = '.'] = /^([^#]*)(?:#([^:]*)(?::(.*))?)?$/s.exec(source)!;
    if (url.includes('?'))
      throw errorAtLine(step.line, 'a Git URL cannot have a query; write URL#REF or URL#REF:DIRECTORY');
    const keepsGitDirectory = flagOf(step, 'keep-git-dir') === 'true';
    const context = {
      type: 'git',
      url,
      ref: ref || 'HEAD',
      checksum: flagOf(step, 'checksum'),
      keepsGitDirectory,
    } as const;
    return {
      ...withoutFlags(each, 'keep-git-dir', 'checksum', 'unpack'),
      keyword: 'COPY',
      from: stageWith(context, step, stage),
      words: [withoutWildcards(withinRoot(directory)), posix.join(destination, '/')],
    };
  });
}

/** Leaves `--unpack` only on a download that has to be unpacked. */
export function withoutUnpack(step: Step): Step[] {
  const unpack = flagOf(step, 'unpack');
  if (step.keyword !== 'ADD' || (unpack !== 'true' && unpack !== 'false')) return [step];
  return stepPerSource(step).map((each) => {
    const plain = withoutFlags(each, 'unpack');
    if (isUrl(each.words[0]!)) return unpack === 'true' ? each : plain;
    return unpack === 'true' ? plain : { ...plain, keyword: 'COPY' };
  });
}

/** Leaves a symbolic mode only on a step whose files Gantry cannot see, and whose result depends on their modes. */
export function withoutSymbolicMode(step: Step, stage: Stage): Step[] {
  const text = flagOf(step, 'chmod');
  if (text === undefined || /^[0-7]*$/.test(text)) return [step];
  if (!isSymbolicMode(text)) throw errorAtLine(step.line, `invalid mode ${JSON.stringify(text)} in --chmod`);
  const plain = withoutFlags(step, 'chmod');
  const sources = step.words.slice(0, -1);
  const known = sources.every(isUrl)
    ? downloadMode
    : isStage(step.from) && step.from.context?.type === 'texts'
      ? 0o644
      : undefined;
  const modes = known === undefined ? [0, 0o700, 0o070, 0o007, 0o7777] : [known];
  const [mode = 0, ...others] = new Set(
    modes.flatMap((each) =>
      [false, known === undefined].map((isDirectory) => applyMode(text, { mode: each, isDirectory })),
    ),
  );
  if (others.length === 0)
    return [{ ...plain, flags: [...plain.flags, ['chmod', mode.toString(8).padStart(3, '0')]] }];
  if (step.from || step.keyword === 'ADD') return [step];
  return [{ ...plain, from: stageWith({ type: 'chmod', sources, mode: text }, step, stage) }];
}

export function withNumericRoot(step: Step): Step[] {
  const numeric = (owner: string): string => owner.replace(/(?<=^|:)root(?=$|:)/g, '0');
  return [
    { ...step, flags: step.flags.map(([name, value]) => [name, name === 'chown' ? numeric(value) : value]) },
  ];
}

/** Makes the patterns of `--exclude`, which start at each source, start at the root. */
export function withRootedExcludes(step: Step): Step[] {
  if (flagOf(step, 'exclude') === undefined) return [step];
  return stepPerSource(step).map((each) => {
    const source = each.words[0]!;
    const pivot = source.includes('/./') ? source.split('/./')[0]! : '.';
    const start = flagOf(step, 'parents') === 'true' ? pivot : source;
    const rooted = (pattern: string): string =>
      pattern.replace(/^(!?)(.*)/s, (_, not, rest) => not + posix.join(start, rest));
    return {
      ...each,
      flags: each.flags.map(([name, value]) => [name, name === 'exclude' ? rooted(value) : value]),
    };
  });
}
