/** The benchmarks that there are: each file in a folder beside this one is one, but for those of `kit`. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';

/** By name: its file. */
export const benchmarks: ReadonlyMap<string, string> = new Map(
  readdirSync(import.meta.dirname, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'kit')
    .map(({ name }) => join(import.meta.dirname, name))
    .flatMap((folder) =>
      readdirSync(folder).map((file) => [basename(file, '.ts'), join(folder, file)] as const),
    ),
);
