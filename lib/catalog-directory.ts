/** Locates the built-in templates of applications. */
import { fileURLToPath } from 'node:url';

/** The path is also correct in a build, which puts this module into dist/chunks and the templates into dist/catalog. */
export const catalogDirectory: string = fileURLToPath(new URL('../catalog', import.meta.url));
