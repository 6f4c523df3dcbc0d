/** Builds an image from the host's busybox binary, so that examples and tests can run without a registry. */
import { chmod, copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../../command.ts';
import { copySharedLibraries } from '../../shared-libraries.ts';
import { buildImage } from './image-build.ts';

export interface BusyboxImageOptions {
  /** The path of busybox. If it is dynamically linked, the image gets its libraries too. */
  binary: string;
  /** The path of the OCI archive (a tar file) to write. */
  archive: string;
  name?: string;
}

const directories = [
  'bin',
  'etc',
  'home',
  'root',
  'usr/bin',
  'usr/sbin',
  'sbin',
  'var/log',
  'var/run',
  'proc',
  'sys',
  'dev',
];

export async function buildBusyboxImage({
  binary,
  archive,
  name = 'busybox:latest',
}: BusyboxImageOptions): Promise<void> {
  const scratch = await mkdtemp(join(tmpdir(), 'gantry-busybox-'));
  try {
    const root = join(scratch, 'rootfs');
    await makeRootfs(root, binary);
    const config = ['--config.cmd', 'sh', '--config.env', 'PATH=/bin:/sbin:/usr/bin:/usr/sbin'];
    await buildImage(root, { archive, name, config });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

async function makeRootfs(root: string, binary: string): Promise<void> {
  for (const directory of directories) await mkdir(join(root, directory), { recursive: true, mode: 0o755 });
  await mkdir(join(root, 'tmp'));
  await chmod(join(root, 'tmp'), 0o1777);
  await writeFile(
    join(root, 'etc/passwd'),
    'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n',
  );
  await writeFile(join(root, 'etc/group'), 'root:x:0:\nnogroup:x:65534:\n');
  await copyFile(binary, join(root, 'bin/busybox'));
  await chmod(join(root, 'bin/busybox'), 0o755);
  await copySharedLibraries(binary, root);
  const applets = (await runCommand(binary, ['--list'])).split('\n').filter(Boolean);
  // Skip the "busybox" applet: its symlink would replace the binary with a link to itself.
  for (const applet of applets) if (applet !== 'busybox') await symlink('busybox', join(root, 'bin', applet));
}
