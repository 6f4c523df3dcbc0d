/** A Dockerfile after its variables are substituted: stages of literal steps, which refer to the stages they read. */
import type { Heredoc } from './dockerfile.ts';

/** An image in the build cache. */
export interface LocalImage {
  id: string;
  /** Such as `linux/amd64`, without the variant. */
  platform: string;
  env: string[];
  workdir: string;
  shell?: string[] | undefined;
  volumes: string[];
  ports: string[];
  /** The `ONBUILD` instructions, without that keyword. */
  triggers: string[];
}

export interface Stage {
  /** What the progress output shows. A stage that Gantry adds has no title, and shows nothing. */
  title?: string | undefined;
  line: number;
  /** Undefined for `scratch`. */
  base: Stage | LocalImage | undefined;
  platform: string;
  steps: Step[];
  /** Replaces the build context. */
  context?: StageContext;
}

export type StageContext =
  /** The contents of files, by name. */
  | { type: 'texts'; files: Record<string, string> }
  /** The files of the build context that `sources` match, changed by a symbolic mode. */
  | { type: 'chmod'; sources: string[]; mode: string }
  | { type: 'git'; url: string; ref: string; checksum: string | undefined; keepsGitDirectory: boolean };

export interface Step {
  keyword: string;
  line: number;
  /** The instruction in the Dockerfile. Undefined for a step that Gantry adds. */
  written?: string | undefined;
  /** The flags other than `--from` and `--mount`. A flag that is written without a value has the value `true`. */
  flags: [name: string, value: string][];
  /** For ENV, LABEL and ARG, each word is `NAME=VALUE`. For COPY and ADD, the last word is an absolute path. */
  words: string[];
  /** Whether the only word is a command line for the shell. */
  isShellForm?: boolean;
  shell?: string[] | undefined;
  from?: Stage | LocalImage | undefined;
  mounts?: Mount[];
  heredocs?: Heredoc[];
  /** For RUN, the variables that ARG has set, and those that the image has. */
  variables?: { args: ReadonlyMap<string, string>; env: ReadonlyMap<string, string> };
}

export interface Mount {
  type: string;
  from?: Stage | LocalImage | undefined;
  /** The options under BuildKit's canonical names. `target` is absolute, and `ro` is `true` or `false`. */
  options: Record<string, string>;
}

export function isStage(source: Stage | LocalImage | undefined): source is Stage {
  return source !== undefined && 'steps' in source;
}

/** Returns the triggers that buildah runs at the start of a stage. */
export function triggersOf(base: Stage['base']): string[] {
  return isStage(base) ? [] : (base?.triggers ?? []);
}

export function newStep(keyword: string, words: string[], { line }: { line: number }): Step {
  return { keyword, line, flags: [], words };
}

export function flagOf({ flags }: Step, name: string): string | undefined {
  return flags.findLast((flag) => flag[0] === name)?.[1];
}

export function isUrl(source: string): boolean {
  return /^(https?|git|ssh):\/\/|^git@/.test(source);
}

/** Escapes the wildcards in a path, so that a COPY source matches exactly this path. */
export function withoutWildcards(path: string): string {
  return path.replace(/[*?[\\]/g, '[\\$&]');
}
