/**
 * Evaluates a Dockerfile as BuildKit does: finds the stages that the target needs, and substitutes their variables.
 * Stages that the target does not need are only parsed, and their base images are not fetched.
 */
import { type ImageName, parseReference } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { type Dockerfile, errorAtLine, type Instruction, parseInstruction } from './dockerfile.ts';
import { isStage, type LocalImage, type Stage, triggersOf } from './stage.ts';
import {
  declareArguments,
  evaluateInstruction,
  expanded,
  initialState,
  type Scope,
  type StageState,
} from './stage-state.ts';

export interface EvaluationRequest {
  buildArgs?: Readonly<Record<string, string>>;
  /** The stage to build. Defaults to the last one. */
  target?: string;
  /** Such as `linux/arm64`. Defaults to that of this machine. */
  platform?: string;
  imageOf(name: ImageName, platform: string): Promise<LocalImage>;
}

interface Section {
  from: Instruction;
  name: string | undefined;
  instructions: Instruction[];
}

const architectures: Record<string, string> = {
  x64: 'amd64',
  x86_64: 'amd64',
  aarch64: 'arm64',
  ia32: '386',
  ppc64: 'ppc64le',
  arm: 'arm/v7',
};

export const nativePlatform: string = fullPlatform(process.arch);

/** Returns the target stage. Throws ApiError. */
export function evaluateDockerfile(dockerfile: Dockerfile, request: EvaluationRequest): Promise<Stage> {
  return new Evaluation(dockerfile, request).target();
}

class Evaluation {
  readonly #request: EvaluationRequest;
  readonly #platform: string;
  readonly #sections: Section[] = [];
  readonly #globalScope: Omit<Scope, 'sourceOf'>;
  /** A section maps to undefined while it is being evaluated. */
  readonly #stages = new Map<Section, Stage | undefined>();
  readonly #states = new Map<Stage, StageState>();

  constructor({ instructions, escape: mark }: Dockerfile, request: EvaluationRequest) {
    this.#request = request;
    this.#platform = fullPlatform(request.platform ?? nativePlatform);
    const buildArgs = new Map(Object.entries(request.buildArgs ?? {}));
    const predefined = [
      ...platformArguments('BUILD', nativePlatform),
      ...platformArguments('TARGET', this.#platform),
      ['TARGETSTAGE', request.target ?? 'default'] as const,
    ];
    const values = new Map(predefined.map(([name, value]) => [name, buildArgs.get(name) ?? value]));
    this.#globalScope = { state: { ...initialState(), values }, escape: mark, buildArgs, globals: values };
    for (const instruction of instructions)
      try {
        this.#add(instruction);
      } catch (error) {
        throw errorAtLine(instruction.line, messageOf(error));
      }
  }

  target(): Promise<Stage> {
    const { target } = this.#request;
    const section = target ? this.#find(target) : this.#sections.at(-1);
    if (section) return this.#stageOf(section);
    throw new ApiError(
      'BadRequest',
      `the Dockerfile has no ${target ? `stage ${JSON.stringify(target)}` : 'FROM'}`,
    );
  }

  #add(instruction: Instruction): void {
    const { keyword, rest } = instruction;
    const current = this.#sections.at(-1);
    if (keyword === 'FROM') {
      const found = /^\S+(?:\s+as\s+(\S+))?$/i.exec(rest);
      if (!found) throw new Error('expected FROM IMAGE, or FROM IMAGE AS NAME');
      this.#sections.push({ from: instruction, name: found[1]?.toLowerCase(), instructions: [] });
    } else if (current) current.instructions.push(instruction);
    else if (keyword === 'ARG') declareArguments(rest, this.#globalScope);
    else throw new Error(`${keyword} comes before the first FROM`);
  }

  #find(name: string, sections: readonly Section[] = this.#sections): Section | undefined {
    return sections.findLast((section) => section.name === name.toLowerCase());
  }

  async #stageOf(section: Section): Promise<Stage> {
    const known = this.#stages.get(section);
    if (known) return known;
    if (this.#stages.has(section)) throw new Error('the stage depends on itself');
    this.#stages.set(section, undefined);
    const stage = await atLine(section.from, () => this.#start(section));
    const { base, line, platform } = stage;
    const inherited = isStage(base) ? this.#states.get(base)! : initialState(base);
    const state: StageState = { ...structuredClone(inherited), triggers: [] };
    const scope = { ...this.#globalScope, state, sourceOf: (name: string) => this.#sourceOf(name, platform) };
    // buildah runs a base image's ONBUILD triggers itself. Evaluate them here only to track the variables they set.
    for (const text of triggersOf(base))
      if (/^(ARG|ENV|WORKDIR|SHELL)\s/i.test(text))
        await atLine(stage, () => evaluateInstruction(parseInstruction(text, line), scope));
    for (const instruction of [...inherited.triggers, ...section.instructions]) {
      const step = await atLine(instruction, () => evaluateInstruction(instruction, scope));
      if (step) stage.steps.push(step);
      if (instruction.keyword === 'ONBUILD') state.triggers.push(triggerOf(instruction));
    }
    this.#stages.set(section, stage);
    this.#states.set(stage, state);
    return stage;
  }

  async #start(section: Section): Promise<Stage> {
    const { line, written, rest, flags } = section.from;
    const unknown = flags.find((flag) => !flag.startsWith('--platform='));
    if (unknown) throw new Error(`FROM has no flag ${unknown}`);
    const chosen = flags[0] && expanded(flags[0].replace('--platform=', ''), this.#globalScope);
    const name = expanded(rest.split(/\s/, 1)[0]!, this.#globalScope);
    const parent = this.#find(name, this.#sections.slice(0, this.#sections.indexOf(section)));
    const platform = chosen ? fullPlatform(chosen) : this.#platform;
    const stage = { title: written, line, platform, steps: [] };
    if (!parent)
      return { ...stage, base: name === 'scratch' ? undefined : await this.#imageOf(name, platform) };
    const base = await this.#stageOf(parent);
    return { ...stage, base, platform: base.platform };
  }

  async #sourceOf(name: string, platform: string): Promise<Stage | LocalImage> {
    const isIndex = /^\d+$/.test(name);
    const section = isIndex ? this.#sections[Number(name)] : this.#find(name);
    if (section) return this.#stageOf(section);
    if (isIndex) throw new Error(`there is no stage ${name}`);
    return name === 'scratch'
      ? { line: 0, base: undefined, platform, steps: [] }
      : this.#imageOf(name, platform);
  }

  #imageOf(text: string, platform: string): Promise<LocalImage> {
    const name = parseReference(text);
    if (!name) throw new Error(`${JSON.stringify(text)} is not a valid image name`);
    return this.#request.imageOf(name, platform);
  }
}

function triggerOf({ rest, line, heredocs }: Instruction): Instruction {
  const trigger = parseInstruction(rest, line);
  if (['ONBUILD', 'FROM', 'MAINTAINER'].includes(trigger.keyword))
    throw errorAtLine(line, `ONBUILD cannot run ${trigger.keyword}`);
  return { ...trigger, heredocs };
}

async function atLine<T>({ line }: { line: number }, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof ApiError ? error : errorAtLine(line, messageOf(error));
  }
}

/** Expands a short platform name to its full form, such as `arm64` to `linux/arm64`. */
function fullPlatform(text: string): string {
  const written = text.toLowerCase().replace(/^linux(\/|$)/, '') || process.arch;
  if (!/^\w+(\/\w+){0,2}$/.test(written))
    throw new ApiError(
      'BadRequest',
      `invalid platform ${JSON.stringify(text)}; name one, such as linux/arm64`,
    );
  return `linux/${architectures[written] ?? written.replace('arm64/v8', 'arm64')}`;
}

function platformArguments(prefix: string, platform: string): [string, string][] {
  const [OS = '', ARCH = '', VARIANT = ''] = platform.split('/');
  return Object.entries({ PLATFORM: platform, OS, ARCH, VARIANT }).map(([name, value]) => [
    prefix + name,
    value,
  ]);
}
