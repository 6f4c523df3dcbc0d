/**
 * Expands `$(NAME)` variable references in a container's command, arguments and environment, as Kubernetes
 * does. Pure functions.
 *
 * Invariant: a value is charged to a budget before it is copied. Each variable can refer twice to the one
 * before it, so a few lines could otherwise fill the agent's memory.
 */

const reference = /\$\$|\$\(([^)]*)\)/g;

/** Linux starts no program whose arguments and environment are larger, whatever its stack limit. */
const maxMebibytes = 6;

/** The size that the texts of one environment or command line may have together. */
export class TextBudget {
  #left = maxMebibytes * 1024 * 1024;

  /** Throws if the budget is exceeded. `what` names the text in the error, such as `variable HOME`. */
  spend(length: number, what: string): void {
    this.#left -= length;
    if (this.#left >= 0) return;
    throw new Error(
      `${what} makes the container's environment or command larger than ${maxMebibytes} MiB; mount large values as a volume`,
    );
  }
}

type Variables = ReadonlyMap<string, string>;

/**
 * Replaces each `$(NAME)` with the variable's value. `$$` yields one `$`, so `$$(NAME)` escapes a reference.
 * Unknown names, such as a shell's `$(date)`, are left unchanged. Throws if the budget is exceeded.
 */
export function withVariables(text: string, variables: Variables, budget = new TextBudget()): string {
  const [closed, rest] = splitAfterReferences(text);
  const expanded = closed.replace(reference, (written, name?: string) =>
    name === undefined ? '$' : (chargedValue(name, variables, budget) ?? written),
  );
  return expanded + rest.replaceAll('$$', '$');
}

/** Returns the first variable that the text references and that is not defined. */
export function unknownVariable(text: string, variables: Variables): string | undefined {
  const names = [...splitAfterReferences(text)[0].matchAll(reference)].map(([, name]) => name);
  return names.find((name) => name !== undefined && !variables.has(name));
}

/** Parses entries such as `HOME=/root` into a map from name to value. */
export function variablesOf(environment: readonly string[]): Map<string, string> {
  return new Map(environment.map((entry) => entry.split(/=(.*)/s, 2) as [string, string]));
}

/**
 * Expands variable references in the commands of probes and lifecycle hooks. If NAME is defined, `$(NAME)`
 * becomes its value and `$$(NAME)` becomes the literal text `$(NAME)`. All other text is unchanged, including
 * `$$`, which a shell expands to its PID. Throws if the budget is exceeded.
 */
export function withKnownVariables(text: string, variables: Variables, budget = new TextBudget()): string {
  const [closed, rest] = splitAfterReferences(text);
  const expanded = closed.replace(/(\$?)\$\(([^)]*)\)/g, (written, kept: string, name: string) => {
    if (kept === '') return chargedValue(name, variables, budget) ?? written;
    return variables.has(name) ? `$(${name})` : written;
  });
  return expanded + rest;
}

/** Splits after the last `)`. The rest has no reference, and a search for one there would take quadratic time. */
function splitAfterReferences(text: string): [closed: string, rest: string] {
  const end = text.lastIndexOf(')') + 1;
  return [text.slice(0, end), text.slice(end)];
}

function chargedValue(name: string, variables: Variables, budget: TextBudget): string | undefined {
  const value = variables.get(name);
  if (value !== undefined) budget.spend(value.length, `the reference $(${name.slice(0, 100)})`);
  return value;
}
