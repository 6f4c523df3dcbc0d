/** Locates the root directory of the Gantry installation. */
import { fileURLToPath } from 'node:url';

/**
 * The checkout or the installed package, which contains dist/. The build puts this module into dist/chunks, because several
 * commands share it, so it is two levels below the root both as source and when bundled.
 */
export const packageRoot = fileURLToPath(new URL('../..', import.meta.url));
