/**
 * Prepares what the page on air-gapped installation says to bring to a machine: Node.js, the installed package,
 * and an image. They go on a disk of their own, because the guest is slow at unpacking many files.
 */
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { execa } from 'execa';
import { buildBusyboxImage } from '../../../nodeagent/images/archives/busybox-image.ts';
import { sharedLibrariesOf } from '../../../nodeagent/shared-libraries.ts';
import { root } from '../../structure/source-tree.ts';

/** Mounts the disk at /opt, also after a reboot, and puts its programs on the PATH. */
export const mountFiles = `
  echo '/dev/ubdb /opt ext4 ro 0 0' >>/etc/fstab
  mount /opt
  ln -s /opt/bin/* /usr/local/bin/`;

/** Returns the path of the disk. The guest gets the Node.js that runs the test. */
export async function buildFilesDisk(scratch: string): Promise<string> {
  const [tree, disk] = [join(scratch, 'files'), join(scratch, 'files.img')];
  mkdirSync(tree);
  const npm = (...args: string[]) =>
    execa('npm', [...args, '--no-audit', '--no-fund', '--prefer-offline'], { cwd: root });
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
