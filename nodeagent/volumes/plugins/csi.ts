/** `csi` volumes. Their mounter, and all else that talks to CSI drivers, is in ../csi. */
import { inlineCsiSource } from '../../../api/kinds/storage/csi-volumes.ts';
import { openMounted } from './mount-sources.ts';
import type { VolumePlugin } from './volume-plugin.ts';

export const csi: VolumePlugin<'csi'> = {
  inline: {
    toMount: ({ name, source, record }) => ({
      name,
      inline: {
        csi: { ...inlineCsiSource(record.task.metadata, name, source) },
        accessModes: ['ReadWriteOnce'],
      },
    }),
    open: openMounted,
    needsHostUsers: () => true,
  },
  mounter: (services) => services.csi?.mounter,
};
