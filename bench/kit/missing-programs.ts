/** Finds out whether a peer is installed, so that a benchmark can skip it. */
import { program } from '../../test/kit/prerequisites.ts';

export function missingPrograms(...names: string[]): string[] {
  return names.filter((name) => !program(name).isMet);
}
