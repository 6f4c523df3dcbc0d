/** `upload` volumes: a temporary directory into which the agent unpacks an Upload. */
import { messageOf } from '../../../lib/errors.ts';
import { unlessAborted } from '../../../lib/linked-abort.ts';
import { unpackUpload } from '../unpack-upload.ts';
import { openTemporary } from './empty-dir.ts';
import type { TaskVolume, VolumePlugin } from './volume-plugin.ts';

export const upload: VolumePlugin<'upload'> = {
  inline: {
    prepare: async (volume, { fill }) =>
      fill('downloading the uploaded files', (signal) =>
        download(volume, signal).catch((error: unknown) => {
          const message = `volume ${volume.name}: cannot read upload ${JSON.stringify(volume.source.name)}: ${messageOf(error)}`;
          throw new Error(message, { cause: error });
        }),
      ),
    open: openTemporary,
    needsHostUsers: () => false,
    canBeWorkingDirectory: true,
  },
};

async function download(
  { node: { uploads }, record, source, directory }: TaskVolume<{ name: string }>,
  signal: AbortSignal,
): Promise<void> {
  if (!uploads) throw new Error('this node does not support upload volumes');
  // Other tasks share the download, so a task that stops does not cancel it.
  const key = { namespace: record.task.metadata.namespace, name: source.name };
  const archive = await unlessAborted(uploads.read(key), signal);
  await unpackUpload(archive, directory, signal);
}
