/**
 * Escapes the text of a Mesos task so that the text reaches the container unchanged. Escaping is needed
 * because Gantry's node agents expand `$(NAME)` references, whereas Mesos does not.
 */

/** Escapes `$` as `$$` wherever it would otherwise start a variable reference or an escape. */
export function escapeVariables(text: string): string {
  return text.replace(/\$(?=[$(])/g, '$$$$');
}
