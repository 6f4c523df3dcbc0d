/**
 * Returns the `stdio` option for starting a child process with execa. The child writes its output directly to
 * the given open file, so it can keep running after its parent exits.
 */

export function outputTo(file: number | 'inherit'): readonly ['ignore', 'inherit', 'inherit'] {
  // The casts are needed because execa's types accept only the file descriptors up to 9, as literals. At run
  // time, execa passes any file descriptor on to Node.js.
  return ['ignore', file as 'inherit', file as 'inherit'];
}
