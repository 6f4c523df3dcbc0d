/** The client version from package.json, with the build identifier. */
import { gantryVersion, withBuildMetadata } from '../api/kinds/version.ts';

export const clientVersion = withBuildMetadata(`v${gantryVersion}`);
