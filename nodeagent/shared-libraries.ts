/** Finds the shared libraries that a program of the host needs in order to run in a container. */
import { copyFile, mkdir } from 'node:fs/promises';
import { dirname, join, normalize } from 'node:path';
import { tryCommand } from './command.ts';

export interface SharedLibrary {
  /** The name by which the program loads the library, such as `libc.so.6`. The loader's is an absolute path. */
  name: string;
  /** The library's path on the host. */
  path: string;
}

export const isLoader = ({ name }: SharedLibrary): boolean => name.startsWith('/');

/** Returns the absolute path at which the program looks for the library. */
export const pathInImage = (library: SharedLibrary): string =>
  normalize(isLoader(library) ? library.name : library.path);

/** Returns the program's libraries, including the dynamic loader. A statically linked program has none. */
export async function sharedLibrariesOf(program: string): Promise<SharedLibrary[]> {
  const { exitCode, stdout } = await tryCommand('ldd', [program]);
  return exitCode === 0 ? parseLdd(stdout) : [];
}

/** Parses lines such as `libc.so.6 => /lib/libc.so.6 (0x7f00)` and `/lib64/ld-linux.so.2 (0x7f00)`. */
export function parseLdd(text: string): SharedLibrary[] {
  return [...text.matchAll(/^\s*(?:(.+?) => )?(\/.*) \(0x[\da-f]+\)$/gm)].map(([, name, path = '']) => ({
    name: name ?? path,
    path,
  }));
}

/** Copies the program's libraries into the root file system of an image, to the paths that they have here. */
export async function copySharedLibraries(program: string, root: string): Promise<void> {
  for (const library of await sharedLibrariesOf(program)) {
    const target = join(root, pathInImage(library));
    await mkdir(dirname(target), { recursive: true, mode: 0o755 });
    await copyFile(library.path, target);
  }
}
