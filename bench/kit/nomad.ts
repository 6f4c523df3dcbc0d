/** Runs Nomad from the PATH as a server with one node, without contact to any other service. Needs root. */
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { execa, execaSync } from 'execa';
import { eventually } from '../../test/kit/eventually.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { isIsolated } from '../../test/kit/isolated-network.ts';
import { program } from '../../test/kit/prerequisites.ts';
import { childrenOf } from './process-usage.ts';
import { UsageError } from './usage-error.ts';

export interface Nomad {
  /** The one process that is both server and client. */
  pid: number;
  /** Sends a GET to a path below /v1, or a POST if there is a body. Throws unless it succeeds. */
  request(path: string, body?: object): Promise<Response>;
}

export const hasNomad: boolean = program('nomad').isMet;

/** Runs `work` when the node is ready. The server keeps its state on disk, unlike that of `nomad agent -dev`. */
export async function withNomad<T>(work: (nomad: Nomad) => Promise<T>): Promise<T> {
  const ports = await freePorts(3);
  const request: Nomad['request'] = async (path, body) => {
    const options = body && { method: 'POST', body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${ports[0]}/v1${path}`, options);
    if (!response.ok) throw new Error(`Nomad's ${path}: ${response.status} ${await response.text()}`);
    return response;
  };
  const files = (directory: string): Record<string, string> => ({ 'nomad.hcl': configOf(directory, ports) });
  return inSandbox({ files, script: 'nomad agent -config nomad.hcl &' }, async ({ pidOf }) => {
    await eventually("Nomad's node is ready", async () => {
      const nodes = (await (await request('/nodes')).json()) as { Status: string }[];
      return nodes[0]?.Status === 'ready';
    });
    return work({ pid: pidOf('nomad'), request });
  });
}

function configOf(directory: string, [http, rpc, serf]: readonly number[]): string {
  return `data_dir = "${directory}/data"
bind_addr = "127.0.0.1"
log_level = "WARN"
disable_update_check = true
ports { http = ${http}, rpc = ${rpc}, serf = ${serf} }
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
limits { http_max_conns_per_client = 0, rpc_max_conns_per_client = 0 }
consul {
  address = "unix://${directory}/no-consul"
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
server { enabled = true, bootstrap_expect = 1 }
client {
  enabled = true
  network_interface = "lo"
  # With the defaults, new allocations wait for the removal of finished ones.
  gc_max_allocs = 100000
  gc_disk_usage_threshold = 100
  # By default, the exec driver copies /usr and more for each task.
  chroot_env { "/bin/busybox" = "/bin/busybox" }
  options {
    # The others would contact Consul, Vault, Docker and the metadata addresses of clouds.
    "fingerprint.allowlist" = "arch,cgroup,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist" = "consul,vault,env_aws,env_azure,env_digitalocean,env_gce"
    "driver.allowlist" = "exec,raw_exec"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`;
}

export interface Sandbox {
  /** Holds the peer's files, and is removed with the sandbox. */
  directory: string;
  /** Returns the host's PID of the oldest process of a program that the script has started. */
  pidOf(program: string): number;
}

export interface SandboxOptions {
  /** Returns the contents of the files to create in the directory, by name. */
  files(directory: string): Record<string, string>;
  /** Shell commands that start the daemons in the background. They run in the directory. */
  script: string;
}

const forEachHierarchy = `echo "$(grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? ' /proc/mounts)" | while read -r _ path type options _`;

const enter = `exec >log 2>&1
${forEachHierarchy}; do
  mkdir "$path/$0"
  for file in cpuset.cpus cpuset.mems; do [ ! -e "$path/$file" ] || cat "$path/$file" >"$path/$0/$file"; done
  echo $$ >"$path/$0/cgroup.procs"
done
exec unshare --mount --cgroup --ipc --uts --pid --fork --kill-child --mount-proc sh -ec "$1"`;

/** After this, the sandbox's cgroup looks like the root, and only the network namespace's sysctls are writable. */
const confine = `${forEachHierarchy}; do
  umount "$path"
  mount -t "$type" -o "$options" cgroup "$path"
done
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for path in /run /var/lib /var/log; do mount -t tmpfs -o mode=755 tmpfs $path; done
mount --make-rshared /`;

/** Runs a peer's daemons during `work`. They see no other processes or cgroups, and leave nothing behind. */
export async function inSandbox<T>(
  { files, script }: SandboxOptions,
  work: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  if (!isIsolated) throw new UsageError('a peer needs a network namespace; run the benchmark as root');
  const directory = mkdtempSync(join(tmpdir(), 'gantry-peer-'));
  chmodSync(directory, 0o755);
  for (const [name, text] of Object.entries(files(directory))) writeFileSync(join(directory, name), text);
  const cgroup = basename(directory);
  // Process 1 reaps orphans while it waits for the end of its input. The kernel then kills the other processes.
  const init = execa('sh', ['-ec', enter, cgroup, `${confine}\n${script}\ncat >/dev/null`], {
    cwd: directory,
    extendEnv: false,
    env: { PATH: process.env['PATH'] ?? '', HOME: directory },
    reject: false,
  });
  const pidOf = (program: string): number =>
    Number(execaSync`pgrep --oldest --exact --parent ${childrenOf(init.pid!)} ${program}`.stdout);
  const ended = init.then(() => Promise.reject(new Error("the peer's sandbox has ended")));
  try {
    return await Promise.race([work({ directory, pidOf }), ended]);
  } catch (error) {
    console.error(readFileSync(join(directory, 'log'), 'utf8').slice(-6000));
    throw error;
  } finally {
    init.stdin.end();
    await init;
    const removeCgroups = `${forEachHierarchy}; do find "$path/$0" -depth -type d -delete; done`;
    await execa('sh', ['-c', removeCgroups, cgroup], { stderr: 'inherit', reject: false });
    await execa`rm -rf --one-file-system ${directory}`;
  }
}
