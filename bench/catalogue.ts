/** Lists the benchmarks. Every file in a subdirectory of bench/ is a benchmark, except those in `kit`. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';

/** The path of each benchmark, by name. */
export const benchmarks: ReadonlyMap<string, string> = new Map(
  readdirSync(import.meta.dirname, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'kit')
    .map(({ name }) => join(import.meta.dirname, name))
    .flatMap((folder) =>
      readdirSync(folder).map((file) => [basename(file, '.ts'), join(folder, file)] as const),
    ),
);
