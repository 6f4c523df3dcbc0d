/**
 * A guest whose init process is the real systemd. Its /etc and /var are temporary overlays, and it has none
 * of the host's units. The test passes it commands as numbered files in a shared directory.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { eventually } from '../kit/eventually.ts';
import { bootGuest } from './guest.ts';

/** Reserved for documentation (RFC 5737). */
const address = '198.51.100.10';
const targets = 'sysinit basic multi-user shutdown network-online network sockets test';

const bootScript = (scratch: string): string => `
mkdir -p /run/lock /run/netns /run/units /run/kernel/lib /run/home
ln -s /usr/lib/uml/modules /run/kernel/lib/modules
printf '#!/bin/sh\\nexec /sbin/modprobe -d /run/kernel "$@"\\n' > /run/kernel/modprobe
chmod +x /run/kernel/modprobe
echo /run/kernel/modprobe > /proc/sys/kernel/modprobe
for place in etc var; do
  mkdir /run/$place-up /run/$place-work
  mount -t overlay overlay -o lowerdir=/$place,upperdir=/run/$place-up,workdir=/run/$place-work /$place || halt -f
done
rm -rf /etc/systemd/system /etc/gantry /var/lib/gantry
mkdir -p /etc/systemd/system
# Searching /usr through hostfs is slow, so the agent gets a saved result.
echo '{"startedAtMs":'$(date +%s)'000,"paths":[]}' > /run/gantry-private-files.json
cd /run/units
for target in ${targets}; do echo '[Unit]' > $target.target; done
cp /lib/systemd/system/systemd-journald.service /lib/systemd/system/systemd-journald*.socket .
printf '[Service]\\nExecStart=/bin/bash ${scratch}/run-commands.sh\\n' > commands.service
echo 'Requires=systemd-journald.socket systemd-journald.service commands.service' >> test.target
ip link set lo up
ip link add eth0 type veth peer name other
ip addr add ${address}/24 dev eth0
ip link set eth0 up
ip link set other up
exec env SYSTEMD_UNIT_PATH=/run/units:/etc/systemd/system /lib/systemd/systemd --system --unit=test.target --show-status=no`;

/** Runs N.sh when it appears; writes N.out, then N.exit. */
const commandLoop = (directory: string): string => `
export PATH=${dirname(process.execPath)}:$PATH HOME=/run/home KUBECONFIG=/run/home/kubeconfig
cd ${directory}
# A read that times out replaces sleep, because starting a process is expensive in the guest.
mkfifo /run/silent
n=0
while :; do
  until [ -e $n.sh ]; do read -t 0.2 <> /run/silent; done
  sh $n.sh > $n.out 2>&1
  echo $? > exit; mv exit $n.exit
  n=$((n + 1))
done`;

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

export class SystemdMachine {
  readonly #directory: string;
  readonly #guest: ReturnType<typeof bootGuest>;
  #commands = 0;

  constructor(scratch: string) {
    this.#directory = join(scratch, 'commands');
    mkdirSync(this.#directory);
    writeFileSync(join(scratch, 'run-commands.sh'), commandLoop(this.#directory));
    this.#guest = bootGuest(scratch, bootScript(scratch), { memory: '2048M', timeout: 1_200_000 });
  }

  /** Returns the command's output. Rejects with it when the command fails. */
  async run(...command: string[]): Promise<string> {
    const { exitCode, output } = await this.#execute(command);
    if (exitCode !== 0) throw new Error(`${command.join(' ')} ended with ${exitCode}\n${output}`);
    return output;
  }

  async try(...command: string[]): Promise<number> {
    return (await this.#execute(command)).exitCode;
  }

  async powerOff(): Promise<void> {
    this.#guest.kill('SIGTERM');
    await this.#guest;
  }

  async #execute(command: readonly string[]): Promise<{ exitCode: number; output: string }> {
    const base = join(this.#directory, String(this.#commands++));
    writeFileSync(`${base}.tmp`, `exec ${command.map(quoted).join(' ')}`);
    renameSync(`${base}.tmp`, `${base}.sh`);
    await eventually(`the guest has run ${command.join(' ')}`, () => existsSync(`${base}.exit`), 280_000);
    const read = (suffix: string): string => readFileSync(`${base}.${suffix}`, 'utf8').trimEnd();
    return { exitCode: Number(read('exit')), output: read('out') };
  }
}
