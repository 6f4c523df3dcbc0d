/** The client version from package.json, with the build identifier. */
import { gantryVersion, ofThisBuild } from '../api/kinds/version.ts';

export const clientVersion = ofThisBuild(`v${gantryVersion}`);
