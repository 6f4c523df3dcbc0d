/**
 * A user-mode Linux guest that boots a distribution, with its systemd and udev, from a copy of a disk of
 * build-image.sh. It has no network device that leads to the host. QEMU would boot the distribution's kernel
 * too, but without KVM it is so slow that the API server's requests to etcd time out.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { guestLauncher } from '../guest.ts';
import { GuestShell } from './guest-shell.ts';

export interface GuestFiles {
  kernel: string;
  /** The root file system. The guest changes only a copy. */
  disk: string;
  /** A file system that the guest sees as /dev/ubdb. */
  files: string;
  scratch: string;
}

export class BootedMachine extends GuestShell {
  readonly #files: GuestFiles;
  readonly #disk: string;

  constructor(files: GuestFiles) {
    super(files.scratch);
    this.#files = files;
    this.#disk = join(files.scratch, 'disk.img');
  }

  /** Waits until the guest has finished booting. */
  async boot(): Promise<void> {
    mkdirSync(this.shared);
    await execa('cp', ['--sparse=always', this.#files.disk, this.#disk]);
    const input = `
write test-commands.sh /root/test-commands.sh
write test-commands.service /etc/systemd/system/test-commands.service`;
    await execa('/sbin/debugfs', ['-w', '-f', '-', this.#disk], { input, cwd: import.meta.dirname });
    await this.#powerOn();
  }

  /** Lets systemd shut the guest down, and boots it again. */
  async reboot(): Promise<void> {
    this.submit('systemctl poweroff');
    await this.guest;
    await this.#powerOn();
  }

  async #powerOn(): Promise<void> {
    const { kernel, files, scratch } = this.#files;
    const flags = [
      ...['mem=2048M', `uml_dir=${scratch}`, `hostfs=${this.shared}`, 'con=null', 'con0=null,fd:1'],
      ...[`ubda=${this.#disk}`, `ubdbr=${files}`, 'root=/dev/ubda', 'rw'],
      ...['systemd.wants=test-commands.service', 'systemd.mask=getty.target'],
      // The guest has no source of entropy, and its boot would wait minutes for some.
      `systemd.random_seed=${randomBytes(48).toString('base64')}`,
    ];
    // The kernel signals its whole process group when it ends, so it gets a group of its own.
    const launcher = 'log=$1; shift; exec sh "$@" >"$log" 2>&1';
    const options = { stdio: 'ignore', reject: false, detached: true, env: { TMPDIR: '/dev/shm' } } as const;
    this.guest = execa(
      'sh',
      ['-c', launcher, 'sh', this.consoleLog, guestLauncher, kernel, ...flags],
      options,
    );
    await this.try('systemctl is-system-running --wait');
  }
}
