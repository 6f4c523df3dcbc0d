/**
 * Keeps the values of a workflow out of script text. The node replaces `$(NAME)` in a container's arguments
 * before the program starts, so in `sh -c 'echo $(NAME)'` the shell would run the value as code.
 * Placeholders such as `{{item}}`, which other workflow engines replace, get a warning.
 */
import type { StepJobSpec } from './definition.ts';

type Container = StepJobSpec['template']['spec']['containers'][number];

const shell = /(^|\/)(a|ba|da|k|mk|z|fi)?sh$/;
const interpreter = /(^|\/)(python[\d.]*|node|perl|ruby|Rscript)$/;

/**
 * Returns why the job may not receive the environment variables `names`, or undefined if no script in it
 * contains one of them, directly or through another variable.
 */
export function scriptProblem(
  { template: { spec } }: StepJobSpec,
  names: readonly string[],
): string | undefined {
  for (const container of [...(spec.initContainers ?? []), ...spec.containers]) {
    const carriers = new Set(names);
    for (const { name, value = '' } of container.env ?? [])
      if (referencedIn(value).some((other) => carriers.has(other))) carriers.add(name);
    const pasted = commandsOf(container)
      .flatMap(scriptsIn)
      .flatMap(referencedIn)
      .find((name) => carriers.has(name));
    if (pasted !== undefined)
      return `container "${container.name}" has $(${pasted}) in a script, which would run the value as code; read the environment variable instead, as in "$${pasted}" in a shell`;
  }
  return undefined;
}

const placeholder = /\{\{=? ?(?:(?:workflow|inputs|parameters|steps|tasks|item)\.[\w.-]{1,100}|item) ?\}\}/;

/** Warns about text that a user expects Gantry to replace. It may also be meant for the program, so it is allowed. */
export function placeholderWarnings({ template: { spec } }: StepJobSpec, path: string): string[] {
  return (['initContainers', 'containers'] as const).flatMap((field) =>
    (spec[field] ?? []).flatMap((container, index) => {
      const values = (container.env ?? []).map(({ value = '' }) => value);
      const [found] =
        placeholder.exec([container.image, ...commandsOf(container).flat(), ...values].join('\n')) ?? [];
      return found === undefined
        ? []
        : [
            `${path}.template.spec.${field}[${index}]: Gantry does not replace ${found}; set a variable in the step's env, as in {DAY: parameters.day}, and read it in the program`,
          ];
    }),
  );
}

function commandsOf(container: Container): string[][] {
  const { command = [], args = [], lifecycle, startupProbe, readinessProbe, livenessProbe } = container;
  const handlers = [lifecycle?.postStart, lifecycle?.preStop, startupProbe, readinessProbe, livenessProbe];
  return [[...command, ...args], ...handlers.map((handler) => handler?.exec?.command ?? [])];
}

/** Returns the script of a command such as `sh -ec SCRIPT` or `env python3 -c SCRIPT`, if it has one. */
function scriptsIn(words: readonly string[]): string[] {
  const start = words.findIndex((word) => shell.test(word) || interpreter.test(word));
  if (start < 0) return [];
  const option = shell.test(words[start]!) ? /^-[a-zA-Z]*c[a-zA-Z]*$/ : /^(-[a-zA-Z]*[ce]|--eval)$/;
  let takesScript = false;
  for (let at = start + 1; at < words.length; at++) {
    const word = words[at]!;
    if (!/^[-+]\S*$/.test(word)) return takesScript ? [word] : [];
    takesScript ||= option.test(word);
    // Skip the value of an option such as `-o pipefail`.
    if (/^[-+][a-z]*[oOWX]$/.test(word)) at++;
  }
  return [];
}

/** `$$` is an escaped dollar sign, so `$$(NAME)` is not a reference. */
function referencedIn(text: string): string[] {
  return [...text.matchAll(/\$\$|\$\(([^)]*)\)/g)].flatMap(([, name]) => name ?? []);
}
