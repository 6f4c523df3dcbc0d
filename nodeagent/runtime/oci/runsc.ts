/**
 * The differences between gVisor's runsc and other OCI runtimes (docs/design/0096).
 *
 * A task has one sandbox, which its holder container owns (process-holders.ts). The other containers are not
 * processes of the node, so conmon cannot wait for them. It supervises a monitor process instead.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { tryCommand } from '../../command.ts';
import { signalProcess } from '../process-id.ts';
import type { ContainerSpec, ContainerStartFailure } from '../runtime.ts';
import type { SupervisorOptions } from './conmon.ts';
import type { Mount } from './device-edits.ts';
import { lastMessage } from './exec-process.ts';
import type { Runc } from './runc.ts';

interface OciConfig {
  mounts: Mount[];
  linux: { cgroupsPath: string; namespaces: { type: string }[] };
}

/** Adapts a config.json to runsc. `sandbox` is the ID of the task's holder, and is unset for the holder itself. */
export function runscConfig(config: object, spec: ContainerSpec, sandbox: string | undefined): object {
  const { mounts, linux } = config as OciConfig;
  const { cgroupsPath } = linux;
  const { cpus } = spec.limits;
  // A container without a PID namespace joins that of the holder.
  const types = ['network', ...(spec.sharedProcesses ? [] : ['pid'])];
  const namespaces = linux.namespaces.filter(({ type }) => types.includes(type));
  return {
    ...config,
    // runsc rejects `rro`. Its read-only mounts always include their submounts.
    mounts: mounts.map((mount) => ({ ...mount, options: mount.options.filter((one) => one !== 'rro') })),
    // The task's cgroup holds the limits.
    linux: sandbox ? { namespaces } : { namespaces, cgroupsPath, resources: { cpu: { cpus } } },
    annotations: {
      'io.kubernetes.cri.container-type': sandbox ? 'container' : 'sandbox',
      'io.kubernetes.cri.sandbox-id': sandbox,
    },
  };
}

/**
 * Creates the container and leaves the monitor behind. The monitor starts the container once its FIFO has a reader,
 * because `runsc start` gives the container its own standard streams. It then exits as the container does, or
 * with 137 if the sandbox dies.
 */
const monitorScript = `
directory=\${0%/*} cid=$1
shift
runsc "$@" && mkfifo -m 600 "$directory/start" || exit
exec 3<&0
(
  trap '' PIPE
  {
    runsc --log="$directory/start.log" --log-format=json start "$cid" <&3 3<&- 4>&- || exit 128
    echo started >&4
  } 4>"$directory/start"
  exec 3<&- >/dev/null 2>&1
  code=$(runsc wait "$cid" | sed -n 's/.*"exitStatus": *\\([0-9]*\\).*/\\1/p')
  exit "\${code:-137}"
) &
printf %s $! >"$directory/pidfile"
`;

/** Returns what conmon runs in place of runsc. `directory` is the container's run directory. */
export function monitorCommand(
  { name, flags }: Runc,
  cid: string,
  directory: string,
): Pick<SupervisorOptions, 'runc' | 'runcFlags'> {
  const script = join(directory, 'monitor');
  writeFileSync(script, `runsc() { ${[name, ...flags].map(shellQuoted).join(' ')} "$@"; }${monitorScript}`, {
    mode: 0o600,
  });
  return { runc: '/bin/sh', runcFlags: [script, cid] };
}

export async function startThroughMonitor(directory: string): Promise<ContainerStartFailure | undefined> {
  const { stdout } = await tryCommand('cat', [join(directory, 'start')]);
  if (stdout.trim() === 'started') return undefined;
  const message = lastMessage(readIfExists(join(directory, 'start.log')));
  return {
    reason: 'ContainerCannotRun',
    message:
      message || 'the gVisor sandbox did not respond; check that the CPU and memory limits leave room for it',
  };
}

/** The monitor of a container that never started would otherwise wait forever. */
export function killMonitor(directory: string): void {
  const pid = Number(readIfExists(join(directory, 'pidfile')));
  if (readIfExists(`/proc/${pid}/cmdline`).includes(join(directory, 'monitor'))) signalProcess(pid, 'KILL');
}
