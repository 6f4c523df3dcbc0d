/**
 * Returns execa's `stdio` option for a process that writes directly to an open file, so that it can outlive
 * its parent.
 */

export function outputTo(file: number | 'inherit'): readonly ['ignore', 'inherit', 'inherit'] {
  // execa passes any file descriptor on to Node.js, but its types accept only the literals up to 9.
  return ['ignore', file as 'inherit', file as 'inherit'];
}
