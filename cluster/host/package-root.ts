/** Locates the root directory of the Gantry installation. */
import { fileURLToPath } from 'node:url';

/**
 * The root of the source checkout or installed package, which contains dist/. The path `../..` is correct
 * both for this source file and for the bundled module, which the build puts into dist/chunks or
 * dist/programs.
 */
export const packageRoot = fileURLToPath(new URL('../..', import.meta.url));
