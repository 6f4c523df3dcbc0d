/**
 * A machine of a world that runs its own kernel, for what the host's kernel may lack, such as WireGuard. QEMU emulates
 * it in software, so its programs run about ten times slower. It has the files of old-system.ts, and the release.
 */
import { randomUUID } from 'node:crypto';
import { chmod, copyFile, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa, type ResultPromise } from 'execa';
import { releaseTree } from '../../e2e/built-command.ts';
import { guestLauncher } from '../../e2e/guest.ts';
import type { CommandResult } from '../../e2e/local-cluster.ts';
import { evidenceScript } from '../cluster-evidence.ts';
import { type Prerequisite, program } from '../prerequisites.ts';
import type { MachineOptions } from './machine.ts';
import { serversAddress } from './network.ts';
import { oldSystem, oldSystemPrerequisites } from './old-system.ts';

export const guestPrerequisites: Prerequisite[] = [program('qemu-system-x86_64'), ...oldSystemPrerequisites];

export interface GuestOptions {
  /** Whether the guest runs systemd. Such a guest can reboot, whereas a reboot ends any other. */
  withSystemd?: boolean;
}

export class Guest {
  readonly name: string;
  readonly #qemu: ResultPromise;
  readonly #lines: AsyncIterator<string>;
  readonly #consoleLog: string;
  #lastScript: Promise<unknown> = Promise.resolve();

  private constructor(name: string, { connection, disk, withSystemd }: MachineOptions & GuestOptions) {
    this.name = name;
    this.#consoleLog = join(disk, 'console.log');
    // NVMe is the only disk that the cloud kernel can use without an initramfs.
    const kernelFlags = [
      'root=/dev/nvme0n1 rw rootwait init=/init console=ttyS0 quiet mitigations=off',
      // The kernel passes a setting that it does not know to the init script, as a variable.
      withSystemd ? 'WITH_SYSTEMD=1' : 'panic=-1',
    ].join(' ');
    const flags = [
      ...(withSystemd ? [] : ['-no-reboot']),
      ...['-nodefaults', '-display', 'none', '-serial', 'file:console.log'],
      ...['-accel', 'tcg', '-cpu', 'Nehalem,+rdrand', '-m', '2048'],
      ...['-kernel', 'root/boot/vmlinuz', '-append', `${kernelFlags} devtmpfs.mount=0 cryptomgr.notests`],
      ...['-drive', 'id=disk,file=disk.img,format=raw,if=none,cache=unsafe'],
      ...['-device', 'nvme,drive=disk,serial=1'],
      ...['-netdev', 'tap,id=link,ifname=tap0,script=no,downscript=no'],
      ...['-device', 'virtio-net-pci,netdev=link,romfile='],
      ...[
        '-chardev',
        'stdio,id=shell',
        '-device',
        'virtio-serial',
        '-device',
        'virtserialport,chardev=shell',
      ],
    ];
    const enter = [`--net=/var/run/netns/${connection.namespace}`, 'sh', guestLauncher];
    this.#qemu = execa('nsenter', [...enter, 'qemu-system-x86_64', ...flags], {
      cwd: disk,
      detached: true,
      reject: false,
      buffer: { stdout: false },
    });
    this.#lines = createInterface({ input: this.#qemu.stdout! })[Symbol.asyncIterator]();
  }

  static async boot(name: string, options: MachineOptions & GuestOptions): Promise<Guest> {
    await writeDisk(options, {
      'etc/hostname': name,
      'etc/hosts': `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${name}`,
      'etc/machine-id': randomUUID().replaceAll('-', ''),
      'etc/network.batch': await handOverLink(options.connection.namespace),
      'etc/resolv.conf': `nameserver ${serversAddress}`,
      'etc/ssl/certs/ca-certificates.crt': options.caPem,
    });
    const guest = new Guest(name, options);
    await guest.#nextLine();
    return guest;
  }

  /** Runs a script as root with `sh -e`, after the earlier ones. The exit code is 124 after 15 minutes. */
  try(script: string): Promise<CommandResult> {
    const run = async (): Promise<CommandResult> => {
      this.#qemu.stdin!.write(`${Buffer.from(script).toString('base64')}\n`);
      let line = await this.#nextLine();
      // The guest prints this line after each boot.
      while (line === 'ready') line = await this.#nextLine();
      const [exitCode, stdout = '', stderr = ''] = line.split(' ');
      const decoded = (text: string): string => Buffer.from(text, 'base64').toString().trimEnd();
      return { exitCode: Number(exitCode), stdout: decoded(stdout), stderr: decoded(stderr) };
    };
    const result = this.#lastScript.then(run, run);
    this.#lastScript = result;
    return result;
  }

  /** Returns the standard output of a script. Rejects with its full output if it fails. */
  async sh(script: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.try(script);
    if (exitCode !== 0) throw new Error(`${script} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return stdout;
  }

  async evidence(): Promise<string> {
    // A guest is only a node, so it has no credentials for the commands that the script runs after reading the logs.
    return (await this.try(`gantry() { :; }\n${evidenceScript(['/var/lib/gantry'])}`)).stdout;
  }

  async powerOff(): Promise<void> {
    this.#qemu.kill('SIGKILL');
    await this.#qemu;
  }

  async #nextLine(): Promise<string> {
    const { done, value } = await this.#lines.next();
    if (!done) return value;
    const log = await readFile(this.#consoleLog, 'utf8').catch(() => '');
    throw new Error(`guest ${this.name} stopped: ${(await this.#qemu).stderr}\n${log.slice(-4000)}`);
  }
}

/** Bridges the namespace's eth0 with a tap device. Returns the commands of `ip` that give the guest its settings. */
async function handOverLink(namespace: string): Promise<string> {
  const show = async (...words: string[]) =>
    JSON.parse((await execa`ip -n ${namespace} -4 -json ${words}`).stdout);
  const [{ mtu, addr_info: addresses }] = await show('address', 'show', 'eth0');
  const [{ gateway }] = await show('route', 'show', 'default');
  const input = `address flush dev eth0
link add br0 up type bridge
link set eth0 master br0
tuntap add tap0 mode tap
link set tap0 up master br0
`;
  await execa({ input })`ip -n ${namespace} -batch -`;
  return `link set lo up
link set eth0 up mtu ${mtu}
address add ${addresses[0].local}/${addresses[0].prefixlen} dev eth0
route add default via ${gateway} dev eth0 onlink`;
}

async function writeDisk({ disk }: MachineOptions, files: Record<string, string>): Promise<void> {
  const root = join(disk, 'root');
  await mkdir(disk);
  for (const [source, target] of [
    [await oldSystem(), root],
    [releaseTree()!, join(root, 'opt/release')],
  ] as const) {
    const copy = (flag: string) => execa`cp -aT ${flag} ${source} ${target}`;
    // Hard links fail between file systems.
    await copy('--link').catch(() => copy('--remove-destination'));
  }
  for (const [path, text] of Object.entries(files)) {
    // Writing through a hard link would change the cached system.
    await rm(join(root, path), { force: true });
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), `${text}\n`);
  }
  await symlink('/opt/release/bin/gantry', join(root, 'usr/local/bin/gantry'));
  await copyFile(join(import.meta.dirname, 'guest-init.sh'), join(root, 'init'));
  await chmod(join(root, 'init'), 0o755);
  await execa`/sbin/mke2fs -q -t ext4 -E lazy_journal_init=1 -d ${root} ${join(disk, 'disk.img')} 16G`;
}
