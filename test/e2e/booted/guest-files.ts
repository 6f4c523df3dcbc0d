/**
 * Prepares the disks of a guest. What a user would bring to the machine, such as Gantry and an image, goes on a disk
 * of its own, because the guest is slow at unpacking many files.
 */
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { execa } from 'execa';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { sharedLibrariesOf } from '../../../nodeagent/shared-libraries.ts';
import { withRegistries } from '../../kit/isolated-network.ts';
import { root } from '../../structure/source-tree.ts';

/** Returns a file of the cache, which the script builds on first use. */
async function builtOnce(name: string, script: string, ...args: string[]): Promise<string> {
  const images = process.env['GANTRY_GUEST_IMAGES'] ?? join(root, 'node_modules/.cache/guest-images');
  const file = join(images, name);
  mkdirSync(images, { recursive: true });
  // Several test files need the same files, and may run at once.
  const ifMissing = ['flock', `${file}.lock`, 'sh', '-c', '[ -e "$0" ] || sh "$@" "$0"', file] as const;
  if (!existsSync(file)) await withRegistries([...ifMissing, join(import.meta.dirname, script), ...args]);
  return file;
}

export const guestKernel = (): Promise<string> => builtOnce('linux', 'build-kernel.sh');

/** Returns the kernel and the root disk of a guest. */
export async function guestImages(release: string): Promise<{ kernel: string; disk: string }> {
  return { kernel: await guestKernel(), disk: await builtOnce(`${release}.img`, 'build-image.sh', release) };
}

/** Returns the path of a disk with the files of a release, and an image. */
export async function buildReleaseDisk(artifacts: string, scratch: string): Promise<string> {
  const [tree, disk] = [join(scratch, 'files'), join(scratch, 'files.img')];
  mkdirSync(tree);
  for (const name of readdirSync(artifacts).filter((each) => !each.includes('arm64')))
    copyFileSync(join(artifacts, name), join(tree, name));
  await buildBusyboxImage({ binary: '/bin/busybox', archive: join(tree, 'busybox.tar') });
  await execa('/sbin/mke2fs', ['-q', '-t', 'ext4', '-d', tree, disk, '1G']);
  rmSync(tree, { recursive: true });
  return disk;
}

/** Mounts the disk at /opt, also after a reboot, and puts its programs on the PATH. Node.js needs libatomic1. */
export const mountFiles = `
  apt-get update
  apt-get install -y libatomic1
  echo '/dev/ubdb /opt ext4 ro 0 0' >>/etc/fstab
  mount /opt
  ln -s /opt/bin/* /usr/local/bin/`;

/** Returns the path of a disk with the installed npm package, an image, and the Node.js that runs the test. */
export async function buildFilesDisk(scratch: string): Promise<string> {
  const [tree, disk] = [join(scratch, 'files'), join(scratch, 'files.img')];
  mkdirSync(tree);
  const npm = (...args: string[]) =>
    withRegistries(['npm', ...args, '--no-audit', '--no-fund', '--prefer-offline'], { cwd: root });
  await npm('pack', '--pack-destination', scratch);
  const packed = readdirSync(scratch).find((name) => name.endsWith('.tgz')) ?? '';
  await npm('install', '-g', '--prefix', tree, join(scratch, packed));
  await buildBusyboxImage({ binary: '/bin/busybox', archive: join(tree, 'busybox.tar') });
  await execa('sh', ['-c', 'cp "$(command -v kubectl)" "$1"', 'sh', join(tree, 'bin')]);
  copyFileSync(process.execPath, join(tree, 'bin/node'));
  // conda's Node.js looks for its libraries in ../lib.
  for (const { name, path } of await sharedLibrariesOf(process.execPath))
    if (!/^(\/usr)?\/lib(64)?\//.test(normalize(path))) copyFileSync(path, join(tree, 'lib', name));
  await execa('/sbin/mke2fs', ['-q', '-t', 'ext4', '-d', tree, disk, '1G']);
  rmSync(tree, { recursive: true });
  return disk;
}
