/** Builds a single-layer image from a directory and writes it as an OCI archive. */

import { copyFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { policyFlags } from '../../../lib/engines.ts';
import { withTemporaryDirectory } from '../../../lib/temporary-directory.ts';
import { runCommand } from '../../command.ts';
import { architecture } from '../../node/machine.ts';

export interface BuildOptions {
  /** The path of the image archive to write. */
  archive: string;
  /** The name of the image inside the archive. */
  name: string;
  /** The flags that set the image's configuration, in the syntax of umoci, the tool that builds the image. */
  config: readonly string[];
}

export async function buildImage(root: string, { archive, name, config }: BuildOptions): Promise<void> {
  return withTemporaryDirectory('image', async (scratch) => {
    const layout = join(scratch, 'layout');
    const image = ['--image', `${layout}:image`];
    await runCommand('umoci', ['init', '--layout', layout]);
    await runCommand('umoci', ['new', ...image]);
    // With --rootless, files owned by the current user are recorded in the image as owned by root.
    const owners = process.getuid?.() === 0 ? [] : ['--rootless'];
    await runCommand('umoci', ['insert', ...owners, ...image, root, '/']);
    const platform = ['--os', 'linux', '--architecture', architecture()];
    await runCommand('umoci', ['config', ...image, ...platform, ...config]);
    const target = `oci-archive:${scratch}/image.tar:${name}`;
    await runCommand('skopeo', [
      ...policyFlags('--policy'),
      'copy',
      '--quiet',
      `oci:${layout}:image`,
      target,
    ]);
    await rename(join(scratch, 'image.tar'), archive).catch(() =>
      copyFile(join(scratch, 'image.tar'), archive),
    );
  });
}
