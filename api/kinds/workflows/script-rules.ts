/**
 * Keeps the values of a workflow out of script text. The node replaces `$(NAME)` in a container's arguments
 * before the program starts, so in `sh -c 'echo $(NAME)'` the shell would run the value as code.
 * Placeholders such as `{{item}}`, which other workflow engines replace, get a warning.
 */
import type { StepJobSpec } from './definition.ts';
import { type Command, type ScriptArguments, scriptArguments } from './script-arguments.ts';

type Container = StepJobSpec['template']['spec']['containers'][number];

/** A place where a variable would be pasted into an argument that is code, or that looks like code. */
interface Paste {
  container: string;
  /** The variable that the argument refers to. Its value may in turn refer to the step's variable. */
  reference: string;
}

/** Maps each variable whose value ends up in code, directly or through other variables, to where that happens. */
type Pastes = Record<keyof ScriptArguments, Map<string, Paste>>;

/** Returns why the job may not receive the environment variables `names`, or undefined if it may. */
export function scriptProblem(job: StepJobSpec, names: readonly string[]): string | undefined {
  const paste = pasteOf(job, names, 'certain');
  return paste && `${placeOf(paste)} in a script, which would run the value as code; ${adviceFor(paste)}`;
}

/** Warns if one of the variables `names` is part of an argument that an unknown program might run. */
export function scriptWarning(job: StepJobSpec, names: readonly string[]): string | undefined {
  const paste = pasteOf(job, names, 'possible');
  return (
    paste && `${placeOf(paste)} in an argument that looks like a script; if it is one, ${adviceFor(paste)}`
  );
}

const placeOf = ({ container, reference }: Paste): string => `container "${container}" has $(${reference})`;
const adviceFor = ({ reference }: Paste): string =>
  `read the environment variable instead, as in "$${reference}" in a shell`;

/** Caches the pastes of each job, because thousands of steps may share one job template. */
const knownPastes = new WeakMap<StepJobSpec, Pastes>();

function pasteOf(job: StepJobSpec, names: readonly string[], level: keyof Pastes): Paste | undefined {
  if (names.length === 0) return undefined;
  const pastes = knownPastes.get(job) ?? pastesIn(job);
  knownPastes.set(job, pastes);
  return names.map((name) => pastes[level].get(name)).find(Boolean);
}

function pastesIn({ template: { spec } }: StepJobSpec): Pastes {
  const pastes: Pastes = { certain: new Map(), possible: new Map() };
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    const scripts = commandsOf(container).map(scriptArguments);
    for (const level of ['certain', 'possible'] as const) {
      const direct = scripts.flatMap((found) => found[level]).flatMap(referencedIn);
      const references = new Map(direct.map((name) => [name, name]));
      // Follow references backwards, because a variable can refer only to the variables listed before it.
      for (const { name, value = '' } of (container.env ?? []).toReversed()) {
        const reference = references.get(name);
        if (reference !== undefined)
          for (const other of referencedIn(value)) references.set(other, reference);
      }
      for (const [name, reference] of references)
        pastes[level].set(name, { container: container.name, reference });
    }
  }
  return pastes;
}

const placeholder = /\{\{=? ?(?:(?:workflow|inputs|parameters|steps|tasks|item)\.[\w.-]{1,100}|item) ?\}\}/;

/** Warns about placeholders such as `{{item}}`. They are not rejected, because the program may interpret them. */
export function placeholderWarnings({ template: { spec } }: StepJobSpec, path: string): string[] {
  return (['initContainers', 'containers'] as const).flatMap((field) =>
    (spec[field] ?? []).flatMap((container, index) => {
      const values = (container.env ?? []).map(({ value = '' }) => value);
      const words = commandsOf(container).flatMap((command) => command.words);
      const [found] = placeholder.exec([container.image, ...words, ...values].join('\n')) ?? [];
      return found === undefined
        ? []
        : [
            `${path}.template.spec.${field}[${index}]: Gantry does not replace ${found}; set a variable in the step's env, as in {DAY: parameters.day}, and read it in the program`,
          ];
    }),
  );
}

function commandsOf(container: Container): Command[] {
  const { command = [], args = [], lifecycle, startupProbe, readinessProbe, livenessProbe } = container;
  const handlers = [lifecycle?.postStart, lifecycle?.preStop, startupProbe, readinessProbe, livenessProbe];
  return [
    { words: [...command, ...args], followsEntrypoint: command.length === 0 },
    ...handlers.map((handler) => ({ words: handler?.exec?.command ?? [], followsEntrypoint: false })),
  ];
}

/** Returns the names in the text's `$(NAME)` references. `$$` is an escape, so `$$(NAME)` is not a reference. */
function referencedIn(text: string): string[] {
  // Cut the text after the last `)`. Otherwise each unclosed `$(` would start a search to the end of the text.
  const closed = text.slice(0, text.lastIndexOf(')') + 1);
  return [...closed.matchAll(/\$\$|\$\(([^)]*)\)/g)].flatMap(([, name]) => name ?? []);
}
