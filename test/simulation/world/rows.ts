/** The data in a volume: one file, to which a database appends a unique line for each row. */
import type { Host } from '../kernel/kernel.ts';

export function readRows({ disk }: Host, directory: string | undefined): string {
  return disk.existsSync(`${directory}/rows`) ? disk.readFileSync(`${directory}/rows`).toString() : '';
}

/** As with a bind mount, a write to a directory that has been deleted reaches no file. */
export function writeRows({ disk }: Host, directory: string | undefined, rows: string): void {
  if (directory && disk.existsSync(directory)) disk.writeFileSync(`${directory}/rows`, rows);
}
