/**
 * Assembles a guest's operating system from the node's own programs, so that no image has to be built or downloaded:
 *
 *   boot/      the kernel, and an initramfs that mounts the node's export as the root
 *   root/      that root: Perl, runc and busybox with their libraries, and guest-script.ts
 *   client.pl  client-script.ts
 *
 * Each machine gets hard links to these files. It thus keeps the two scripts that it started with when the agent is
 * upgraded, and the protocol between them may change freely.
 */
import { chmod, copyFile, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { KeyedQueue } from '../../../../../lib/keyed-queue.ts';
import { runCommand } from '../../../../command.ts';
import { isLoader, sharedLibrariesOf } from '../../../../shared-libraries.ts';
import { findTool } from '../container-runtime.ts';
import { clientScript } from './client-script.ts';
import { guestPaths, guestScript } from './guest-script.ts';
import type { Kernel } from './installation.ts';

/** The name by which the guest mounts the node's export. */
export const exportTag = 'node';

const bootModules = ['virtio_mmio', 'virtiofs', 'virtio_net', 'virtio_balloon'];
const decompressors: Record<string, string> = { '.xz': 'xz', '.zst': 'zstd', '.gz': 'gzip' };

/** The kernel of each template that this process has built. */
const builtFor = new Map<string, string>();
const templates = new KeyedQueue();

/** Creates the directory `target`, on the file system of `template`. Builds the template on first use. */
export function linkGuestSystem(
  kernel: Kernel,
  { template, target }: { template: string; target: string },
): Promise<void> {
  return templates.run(template, async () => {
    if (builtFor.get(template) !== kernel.image) {
      builtFor.delete(template);
      await build(kernel, template);
      builtFor.set(template, kernel.image);
    }
    await runCommand('cp', ['-al', template, target]);
  });
}

async function build(kernel: Kernel, directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true });
  await mkdir(join(directory, 'boot'), { recursive: true });
  await copyFile(kernel.image, join(directory, 'boot/vmlinuz'));
  await buildInitramfs(kernel, join(directory, 'boot/initramfs'));
  await buildRoot(kernel, join(directory, 'root'));
  await writeFile(join(directory, 'client.pl'), clientScript);
  // Neither QEMU nor virtiofsd runs as the files' owner.
  await runCommand('chmod', ['-R', 'a+rX', directory]);
}

async function buildRoot({ version }: Kernel, root: string): Promise<void> {
  await addPrograms(['busybox', 'perl', 'runc'], root);
  for (const name of ['dev', 'proc', 'run', 'sbin', 'sys', guestPaths.share, `lib/modules/${version}`])
    await mkdir(join(root, name), { recursive: true });
  // The kernel calls modprobe when a program needs a further module.
  for (const name of ['bin/ip', 'sbin/modprobe']) await symlink('/bin/busybox', join(root, name));
  await writeFile(join(root, 'init'), guestScript);
}

async function buildInitramfs(kernel: Kernel, file: string): Promise<void> {
  const root = `${file}.files`;
  await addPrograms(['busybox'], root);
  const commands: string[] = [];
  for (const module of await modulesOf(kernel)) {
    const decompressor = decompressors[extname(module)];
    await copyFile(module, join(root, basename(module)));
    if (decompressor) await runCommand(decompressor, ['-d', basename(module)], { cwd: root });
    commands.push(`insmod /${decompressor ? basename(module, extname(module)) : basename(module)}`);
  }
  await mkdir(join(root, 'node'));
  commands.push(`mount -t virtiofs ${exportTag} /node`);
  const lines = commands.map((command) => `/bin/busybox ${command} || exit`);
  const last = 'exec /bin/busybox switch_root /node /bin/perl /init';
  await writeFile(join(root, 'init'), ['#!/bin/busybox sh', ...lines, last, ''].join('\n'));
  await chmod(join(root, 'init'), 0o755);
  const input = await runCommand('find', ['.'], { cwd: root });
  await runCommand('busybox', ['cpio', '-o', '-H', 'newc', '-F', file], { cwd: root, input });
  await rm(root, { recursive: true });
}

/** Returns the files of the modules that the guest needs before it has its root, in the order of loading. */
async function modulesOf({ version, moduleRoot }: Kernel): Promise<string[]> {
  const flags = ['--config=/dev/null', `--dirname=${moduleRoot}`, `--set-version=${version}`];
  const plan = await runCommand('modprobe', [...flags, '--show-depends', '--all', ...bootModules]);
  return [...new Set([...plan.matchAll(/^insmod (.+?) *$/gm)].map(([, path]) => path!))];
}

/** Copies programs to /bin, and their libraries to /lib, which is also /lib64. Each loader searches one of those. */
async function addPrograms(names: readonly string[], root: string): Promise<void> {
  for (const name of ['bin', 'lib']) await mkdir(join(root, name), { recursive: true });
  await symlink('lib', join(root, 'lib64'));
  for (const name of names) {
    const program = await findTool(name);
    await copyFile(program, join(root, 'bin', name));
    for (const library of await sharedLibrariesOf(program)) {
      const target = join(root, isLoader(library) ? '' : 'lib', library.name);
      await mkdir(dirname(target), { recursive: true });
      await copyFile(library.path, target);
    }
  }
}
