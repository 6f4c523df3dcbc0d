/** Chooses between the singular and the plural of a noun in a message. */

/** Returns a count with its noun, such as `1 task` or `2 tasks`. */
export function counted(count: number, singular: string, plural = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}
