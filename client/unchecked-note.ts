/** Describes a check that a command skipped, because a user may change one kind without reading another. */
export function uncheckedNote({ plural }: { plural: string }, question: string): string {
  return `cannot check ${question}, because you may not list ${plural}`;
}
