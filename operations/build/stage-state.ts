/** Turns the instructions of one stage into literal steps, and tracks the variables and settings that they change. */
import { posix } from 'node:path';
import { type Instruction, splitWords } from './dockerfile.ts';
import { parseMount } from './mount-options.ts';
import { isUrl, type LocalImage, type Stage, type Step } from './stage.ts';
import { expand } from './variables.ts';

export interface StageState {
  /** The image's variables. */
  env: Map<string, string>;
  /** The variables that instructions see. The later of an ENV and an ARG of the same name wins. */
  values: Map<string, string>;
  workdir: string;
  shell: string[] | undefined;
  triggers: Instruction[];
}

export interface Scope {
  state: StageState;
  escape: string;
  buildArgs: ReadonlyMap<string, string>;
  /** The arguments before the first FROM, and the predefined ones. */
  globals: ReadonlyMap<string, string>;
  /** Returns the stage or image that `--from` names. */
  sourceOf(name: string): Promise<Stage | LocalImage>;
}

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function initialState(image?: LocalImage): StageState {
  const env = new Map([['PATH', defaultPath], ...(image?.env ?? []).map(assignmentOf)]);
  return { env, values: new Map(env), workdir: image?.workdir || '/', shell: image?.shell, triggers: [] };
}

export function assignmentOf(word: string): [string, string] {
  const [name = '', value = ''] = word.split(/=(.*)/s);
  return [name, value];
}

export function expanded(word: string, { state, escape: mark }: Pick<Scope, 'state' | 'escape'>): string {
  return expand(word, { values: state.values, escape: mark });
}

/** Returns undefined for an ARG, which only changes the state. Throws Error. */
export async function evaluateInstruction(instruction: Instruction, scope: Scope): Promise<Step | undefined> {
  const { keyword, line, written, flags, rest, list } = instruction;
  const { state } = scope;
  if (flags[0] && !['RUN', 'COPY', 'ADD', 'HEALTHCHECK'].includes(keyword))
    throw new Error(`${keyword} has no flag ${flags[0]}`);
  if (rest === '' && !list) throw new Error(`${keyword} needs an argument`);
  const step: Step = { keyword, line, written, words: [rest], ...(await flagsOf(instruction, scope)) };
  const words = (): string[] => (list ?? rest.split(/\s+/)).map((word) => expanded(word, scope));
  switch (keyword) {
    case 'ARG':
      declareArguments(rest, scope);
      return undefined;
    case 'ENV':
    case 'LABEL': {
      const pairs = pairsOf(instruction, scope);
      if (keyword === 'ENV')
        for (const map of [state.env, state.values]) for (const pair of pairs) map.set(...pair);
      return { ...step, words: pairs.map((pair) => pair.join('=')) };
    }
    case 'WORKDIR':
      state.workdir = posix.resolve('/', state.workdir, expanded(rest, scope));
      return { ...step, words: [state.workdir] };
    case 'SHELL':
      if (!list?.length) throw new Error('SHELL needs a JSON list, such as ["/bin/bash", "-c"]');
      state.shell = list;
      return { ...step, words: list };
    case 'USER':
    case 'STOPSIGNAL':
      return { ...step, words: [expanded(rest, scope)] };
    case 'VOLUME':
      return { ...step, words: words() };
    case 'EXPOSE':
      return { ...step, words: words().flatMap((word) => word.match(/\S+/g) ?? []) };
    case 'COPY':
    case 'ADD':
      return { ...step, ...copyOf(instruction, scope) };
    case 'RUN':
    case 'CMD':
    case 'ENTRYPOINT': {
      const args = new Map([...state.values].filter(([name, value]) => state.env.get(name) !== value));
      const variables = { args, env: new Map(state.env) };
      const { heredocs } = instruction;
      return { ...step, words: list ?? [rest], isShellForm: !list, shell: state.shell, heredocs, variables };
    }
    default:
      return { ...step, heredocs: instruction.heredocs };
  }
}

export function declareArguments(text: string, scope: Omit<Scope, 'sourceOf'>): void {
  for (const word of splitWords(text, scope.escape)) {
    const [name, fallback] = assignmentOf(word);
    if (name === '') throw new Error('ARG needs a name');
    const value =
      scope.buildArgs.get(name) ?? (word.includes('=') ? expanded(fallback, scope) : scope.globals.get(name));
    if (value !== undefined) scope.state.values.set(name, value);
  }
}

async function flagsOf(
  { keyword, flags }: Instruction,
  scope: Scope,
): Promise<Pick<Step, 'flags' | 'from' | 'mounts'>> {
  const result = {
    flags: [] as Step['flags'],
    mounts: [] as NonNullable<Step['mounts']>,
    from: undefined as Step['from'],
  };
  for (const flag of flags) {
    const [name, value] = flag.includes('=') ? assignmentOf(flag.slice(2)) : [flag.slice(2), 'true'];
    if (keyword === 'RUN' && name === 'mount') {
      const {
        type = '',
        from,
        ...options
      } = parseMount(value, scope.state.workdir, (word) => expanded(word, scope));
      result.mounts.push({ type, options, from: from ? await scope.sourceOf(from) : undefined });
    } else if (keyword === 'COPY' && name === 'from')
      result.from = await scope.sourceOf(expanded(value, scope));
    else result.flags.push([name, expanded(value, scope)]);
  }
  return result;
}

/** Parses `A=1 B=2`, and the older form `A 1`. All values see the variables from before the instruction. */
function pairsOf({ keyword, rest }: Instruction, scope: Scope): [string, string][] {
  const [first = '', ...others] = splitWords(rest, scope.escape);
  const isOldForm = !first.includes('=');
  if (isOldForm ? others.length === 0 : others.some((word) => !word.includes('=')))
    throw new Error(`${keyword} needs NAME=VALUE; put a value with spaces in quotes`);
  const pairs = isOldForm ? [[first, rest.slice(first.length).trim()]] : [first, ...others].map(assignmentOf);
  return pairs.map(([name = '', value = '']) => {
    const key = expanded(name, scope);
    if (key === '' || key.includes('='))
      throw new Error(`${keyword} has the invalid name ${JSON.stringify(key)}`);
    return [key, expanded(value, scope)];
  });
}

function copyOf(
  { keyword, rest, list, heredocs }: Instruction,
  scope: Scope,
): Pick<Step, 'words' | 'heredocs'> {
  const written = list ?? rest.replace(/<<(-?)\s+/g, '<<$1').split(/\s+/);
  if (written.length < 2) throw new Error(`${keyword} needs a source and a destination`);
  const words = written.filter((word) => list || !word.startsWith('<<')).map((word) => expanded(word, scope));
  const destination = words.pop() ?? '';
  const path = posix.resolve('/', scope.state.workdir, destination);
  const isDirectory = path !== '/' && /(^|\/)\.?$/.test(destination);
  // Keep `/./` in a source, because for `COPY --parents` it marks the first parent directory to preserve.
  const sources = words.map((source) =>
    isUrl(source) ? source : source.split('/./').map(withinRoot).join('/./'),
  );
  const expansion = { values: scope.state.values, escape: '\\', keepsQuotes: true };
  return {
    words: [...sources, isDirectory ? `${path}/` : path],
    heredocs: heredocs.map((each) =>
      each.isQuoted ? each : { ...each, text: expand(each.text, expansion) },
    ),
  };
}

/** Returns a relative path that does not leave the context or the image. */
export function withinRoot(path: string): string {
  return posix.resolve('/', path).slice(1) || '.';
}
