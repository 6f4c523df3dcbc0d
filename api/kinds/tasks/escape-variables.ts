/**
 * Escapes the command, arguments and environment values of a task, so that they reach the container
 * unchanged. Like the kubelet, Gantry's node agent expands `$(NAME)` in these fields.
 */

/** Escapes `$` as `$$` wherever it would otherwise start a variable reference or an escape. */
export function escapeVariables(text: string): string {
  return text.replace(/\$(?=[$(])/g, '$$$$');
}
