/**
 * A user-mode Linux guest that boots a distribution, with its systemd and udev, from a copy of a disk of
 * build-image.sh. It has no network device that leads to the host. QEMU would boot the distribution's kernel
 * too, but without KVM it is so slow that the API server's requests to etcd time out.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa, type ResultPromise } from 'execa';
import { eventually } from '../../kit/eventually.ts';
import { guestLauncher } from '../guest.ts';

/** System calls are slow in the guest, and installing packages makes many of them. */
export const guestPatienceMs = 900_000;

export interface GuestFiles {
  kernel: string;
  /** The root file system. The guest changes only a copy. */
  disk: string;
  /** A file system that the guest sees as /dev/ubdb. */
  files: string;
  scratch: string;
}

export interface GuestResult {
  exitCode: number;
  stdout: string;
  stderr: string;
}

export class BootedMachine {
  readonly #files: GuestFiles;
  readonly #disk: string;
  readonly #shared: string;
  readonly #console: string;
  #guest: ResultPromise | undefined;
  #scripts = 0;

  constructor(files: GuestFiles) {
    this.#files = files;
    this.#disk = join(files.scratch, 'disk.img');
    this.#shared = join(files.scratch, 'shared');
    this.#console = join(files.scratch, 'console.log');
  }

  /** Waits until the guest has finished booting. */
  async boot(): Promise<void> {
    mkdirSync(this.#shared);
    await execa('cp', ['--sparse=always', this.#files.disk, this.#disk]);
    const input = `
write test-commands.sh /root/test-commands.sh
write test-commands.service /etc/systemd/system/test-commands.service`;
    await execa('/sbin/debugfs', ['-w', '-f', '-', this.#disk], { input, cwd: import.meta.dirname });
    await this.#powerOn();
  }

  /** Lets systemd shut the guest down, and boots it again. */
  async reboot(): Promise<void> {
    this.#submit('systemctl poweroff');
    await this.#guest;
    await this.#powerOn();
  }

  /** Runs a shell script as root, and returns its output. Rejects with the output if it fails. */
  async run(script: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.try(script);
    if (exitCode !== 0) throw new Error(`${script} ended with ${exitCode}\n${stdout}\n${stderr}`);
    return stdout;
  }

  async try(script: string): Promise<GuestResult> {
    const name = this.#submit(script);
    const hasEnded = (): boolean => existsSync(`${name}.exit`);
    const isOff = (): boolean => this.#guest?.exitCode !== null || this.#guest.signalCode !== null;
    await eventually(`the guest has run ${script}`, () => hasEnded() || isOff(), guestPatienceMs);
    if (!hasEnded())
      throw new Error(`the guest stopped\n${readFileSync(this.#console, 'utf8').slice(-4000)}`);
    const read = (suffix: string): string => readFileSync(`${name}.${suffix}`, 'utf8').trimEnd();
    return { exitCode: Number(read('exit')), stdout: read('out'), stderr: read('err') };
  }

  async powerOff(): Promise<void> {
    this.#guest?.kill('SIGTERM');
    await this.#guest;
  }

  async #powerOn(): Promise<void> {
    const { kernel, files, scratch } = this.#files;
    const flags = [
      ...['mem=2048M', `uml_dir=${scratch}`, `hostfs=${this.#shared}`, 'con=null', 'con0=null,fd:1'],
      ...[`ubda=${this.#disk}`, `ubdbr=${files}`, 'root=/dev/ubda', 'rw'],
      ...['systemd.wants=test-commands.service', 'systemd.mask=getty.target'],
      // The guest has no source of entropy, and its boot would wait minutes for some.
      `systemd.random_seed=${randomBytes(48).toString('base64')}`,
    ];
    // The kernel signals its whole process group when it ends, so it gets a group of its own.
    const launcher = 'log=$1; shift; exec sh "$@" >"$log" 2>&1';
    const options = { stdio: 'ignore', reject: false, detached: true, env: { TMPDIR: '/dev/shm' } } as const;
    this.#guest = execa(
      'sh',
      ['-c', launcher, 'sh', this.#console, guestLauncher, kernel, ...flags],
      options,
    );
    await this.try('systemctl is-system-running --wait');
  }

  /** Hands a script to test-commands.sh. Returns the path of its files, without their suffixes. */
  #submit(script: string): string {
    const name = join(this.#shared, String(this.#scripts++));
    writeFileSync(`${name}.partial`, script);
    renameSync(`${name}.partial`, `${name}.sh`);
    return name;
  }
}
