/**
 * Escapes text for a container's command or variables. The agent would otherwise replace `$(NAME)` in it with
 * another variable, such as a password, and `$$` with `$`.
 */
export function escapeVariables(text: string): string {
  return text.replaceAll('$', '$$$$');
}
