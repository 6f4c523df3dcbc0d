/** Builds a base image from this machine's Node.js, because tests and benchmarks cannot pull public images. */
import { dirname, join } from 'node:path';
import { buildImage } from '../../nodeagent/images/archives/image-build.ts';
import { createRoot } from './program-root.ts';

export const nodeImage = 'node:local';

/** Writes the image, with `node` and BusyBox, into `directory`. Returns the archive's path, for `gantry image load`. */
export async function buildNodeImage(directory: string): Promise<string> {
  const [files, archive] = [join(directory, 'node-image'), join(directory, 'node-image.tar')];
  await createRoot(files, [process.execPath]);
  const config = [`--config.env=PATH=/bin:${dirname(process.execPath)}`];
  await buildImage(files, { archive, name: nodeImage, config });
  return archive;
}
