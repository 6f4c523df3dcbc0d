/** Applies a symbolic mode of `--chmod`, such as `u=rwX,go+r`. As in BuildKit, no umask applies. Pure functions. */

const clausePattern = /^([ugoa]*)((?:[-+=](?:[ugo]|[rwxXst]*))+)$/;
const shifts: Record<string, number> = { u: 6, g: 3, o: 0 };
const classBits: Record<string, number> = { u: 0o4700, g: 0o2070, o: 0o1007, a: 0o7777 };
const permissionBits: Record<string, number> = { r: 0o444, w: 0o222, x: 0o111, s: 0o6000, t: 0o1000 };

export function isSymbolicMode(text: string): boolean {
  return text.split(',').every((clause) => clausePattern.test(clause));
}

/** Returns the new permission bits of a file. `text` must be a symbolic mode. */
export function applyMode(text: string, file: { mode: number; isDirectory: boolean }): number {
  let mode = file.mode & 0o7777;
  const bitsOf = (letter: string): number => {
    if (letter === 'X') return file.isDirectory || mode & 0o111 ? 0o111 : 0;
    return permissionBits[letter] ?? ((mode >> shifts[letter]!) & 7) * 0o111;
  };
  for (const clause of text.split(',')) {
    const [, classes, actions = ''] = clausePattern.exec(clause)!;
    const mask = [...(classes || 'a')].reduce((sum, letter) => sum | classBits[letter]!, 0);
    for (const [operator, ...letters] of actions.match(/[-+=][^-+=]*/g)!) {
      const bits = letters.reduce((sum, letter) => sum | bitsOf(letter), 0) & mask;
      mode = operator === '-' ? mode & ~bits : (operator === '=' ? mode & ~mask : mode) | bits;
    }
  }
  return mode;
}
