/**
 * Escapes text so that it reaches a container unchanged. Node agents expand `$(NAME)` references, but Mesos
 * does not.
 */

/** Escapes `$` as `$$` wherever it would otherwise start a variable reference or an escape. */
export function escapeVariables(text: string): string {
  return text.replace(/\$(?=[$(])/g, '$$$$');
}
