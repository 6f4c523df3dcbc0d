/**
 * Returns the `stdio` option for starting a child process with execa. The child writes its output directly to
 * the given open file, so it can keep running after its parent exits.
 */

export function outputTo(file: number | 'inherit'): readonly ['ignore', 'inherit', 'inherit'] {
  // execa passes any file descriptor on to Node.js, but its types accept only the literals up to 9.
  return ['ignore', file as 'inherit', file as 'inherit'];
}
