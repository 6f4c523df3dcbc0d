/** `foreign` volumes, which stand in for unsupported types. A container that mounts one does not start. */
import type { VolumePlugin } from './volume-plugin.ts';

export const foreign: VolumePlugin<'foreign'> = {
  inline: {
    async open({ name, source }) {
      throw new Error(`volume ${name}: volume type ${source} is not supported`);
    },
    needsHostUsers: () => false,
  },
};
