/**
 * Expands `$(NAME)` variable references in a container's command, arguments and environment, as Kubernetes
 * does. Pure functions.
 */

const reference = /\$\$|\$\(([^)]*)\)/g;

/**
 * Replaces each `$(NAME)` with the variable's value. `$$` yields one `$`, so `$$(NAME)` escapes a reference.
 * Unknown names, such as a shell's `$(date)`, are left unchanged.
 */
export function withVariables(text: string, variables: ReadonlyMap<string, string>): string {
  return text.replace(reference, (written, name?: string) =>
    name === undefined ? '$' : (variables.get(name) ?? written),
  );
}

/** Returns the first variable that the text references and that is not defined. */
export function unknownVariable(text: string, variables: ReadonlyMap<string, string>): string | undefined {
  const names = [...text.matchAll(reference)].map(([, name]) => name);
  return names.find((name) => name !== undefined && !variables.has(name));
}

/** Parses entries such as `HOME=/root` into a map from name to value. */
export function variablesOf(environment: readonly string[]): Map<string, string> {
  return new Map(environment.map((entry) => entry.split(/=(.*)/s, 2) as [string, string]));
}

/**
 * Expands variable references in the commands of probes and lifecycle hooks. If NAME is defined, `$(NAME)`
 * becomes its value and `$$(NAME)` becomes the literal text `$(NAME)`. All other text is unchanged, including
 * `$$`, which a shell expands to its PID.
 */
export function withKnownVariables(text: string, variables: ReadonlyMap<string, string>): string {
  return text.replace(/(\$?)\$\(([^)]*)\)/g, (written, kept: string, name: string) => {
    const value = variables.get(name);
    if (value === undefined) return written;
    return kept === '' ? value : `$(${name})`;
  });
}
