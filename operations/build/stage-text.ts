/** Writes one stage as a Dockerfile for buildah, quoted so that no version of buildah substitutes anything. */

import type { LocalImage, Mount, Stage, Step } from './stage.ts';
import { assignmentOf } from './stage-state.ts';

/** A Dockerfile cannot contain a line break in a value, so buildah gets it as this build argument. */
export const newlineArgument = 'GANTRY_NEWLINE';

/** The image ID of each stage or image that the steps read. */
export type ImageIds = ReadonlyMap<Stage | LocalImage, string>;

/** Returns the arguments whose values have to be on buildah's command line, each as `NAME=VALUE`. */
export function passedArguments(steps: readonly Step[]): string[] {
  return steps.flatMap(({ keyword, words }) => (keyword === 'ARG' ? words.filter(isPassed) : []));
}

/**
 * Returns whether an argument must be on buildah's command line. Newer versions of buildah ignore or reject a
 * default value for the platform arguments.
 */
function isPassed(word: string): boolean {
  return word.startsWith(`${newlineArgument}=`) || /^(TARGET|BUILD)(PLATFORM|OS|ARCH|VARIANT)=/.test(word);
}

export function stepText(step: Step, ids: ImageIds): string {
  const flags = [
    ...(step.from ? [`from=${ids.get(step.from)}`] : []),
    ...(step.mounts ?? []).map((mount) => `mount=${mountText(mount, ids)}`),
    ...step.flags.map((flag) => flag.join('=')),
  ];
  // Quote each flag twice, because buildah removes its quotes twice.
  const words = flags.map((flag) => `--${quoted(quoted(flag))}`);
  return [step.keyword, ...words, argumentText(step)].join(' ');
}

function mountText({ type, from, options }: Mount, ids: ImageIds): string {
  const { ro, ...others } = options;
  const fields = Object.entries(others).map(([name, value]) =>
    value === 'true' && /^([zZU]|no\w+)$/.test(name) ? name : `${name}=${value}`,
  );
  // buildah rejects `rw` on a cache, which is writable anyway.
  const isStated = type === 'bind' ? ro !== undefined : type === 'cache' && ro === 'true';
  const access = isStated ? [ro === 'true' ? 'ro' : 'rw'] : [];
  return [`type=${type}`, ...(from ? [`from=${ids.get(from)}`] : []), ...fields, ...access].join(',');
}

function argumentText({ keyword, words, isShellForm }: Step): string {
  switch (keyword) {
    case 'ARG':
      return words.map((word) => (isPassed(word) ? assignmentOf(word)[0] : assignmentText(word))).join(' ');
    case 'ENV':
    case 'LABEL':
      return words.map(assignmentText).join(' ');
    case 'WORKDIR':
    case 'USER':
    case 'STOPSIGNAL':
    case 'EXPOSE':
      return words.map(quotedOnOneLine).join(' ');
    case 'COPY':
    case 'ADD':
    case 'VOLUME':
      return JSON.stringify(words.map(quoted));
    case 'RUN':
    case 'CMD':
    case 'ENTRYPOINT':
    case 'SHELL':
      return isShellForm ? words.join(' ') : JSON.stringify(words);
    default:
      return words.join(' ');
  }
}

function assignmentText(word: string): string {
  return assignmentOf(word).map(quotedOnOneLine).join('=');
}

function quoted(word: string): string {
  return /^[\w@%+=:,./*-]+$/.test(word) ? word : `"${word.replace(/["$\\]/g, '\\$&')}"`;
}

function quotedOnOneLine(word: string): string {
  return quoted(word).replaceAll('\n', `\${${newlineArgument}}`);
}
