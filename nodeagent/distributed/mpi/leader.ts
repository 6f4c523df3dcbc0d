/**
 * The leader's side of the MPI helper. It waits until all workers have connected, runs the user's command
 * with Open MPI's settings, and passes the commands of mpirun on to the workers.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, isIPv4, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { exitCodeOf, type MpiSettings, receive, send, stopSignals } from './protocol.ts';
import { openRemoteShell, type RemoteCall } from './remote-shell.ts';

interface Worker {
  socket: Socket;
  /** The calls of the remote shell that wait for this worker's exit codes, oldest first. */
  calls: RemoteCall[];
}

/** Returns the exit code of the command, or 1 if the command succeeded without using any worker. */
export async function lead(
  settings: MpiSettings,
  [command = '', ...args]: string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  let stop = (signal: NodeJS.Signals): unknown => process.exit(exitCodeOf({ signal }));
  for (const signal of stopSignals) process.on(signal, () => stop(signal));
  const workers = await awaitWorkers(settings);
  const unused = new Set(workers.keys());
  // Only this user can enter the directory, so nobody else can send commands to the workers.
  const directory = mkdtempSync(join(tmpdir(), 'gantry-mpi-'));
  try {
    const shell = await openRemoteShell(directory, (call) => relay(call, workers, unused));
    const env = { ...configure(settings, directory, shell.command), ...environment };
    const child = execa(command, args, {
      stdio: 'inherit',
      env,
      reject: false,
      cleanup: false,
      forceKillAfterDelay: false,
    });
    stop = (signal) => child.kill(signal);
    const exitCode = exitCodeOf(await child);
    shell.close();
    // Open MPI 5 can exit before its daemons do, so finish the remote shell calls that are still waiting.
    for (const { calls } of workers.values()) for (const call of calls.splice(0)) call.finish(0);
    return exitCode || checkUse(unused, settings);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Returns exit code 1 if no worker ran a command. A launcher that ignores the host file still reports success. */
function checkUse(unused: ReadonlySet<number>, { addresses }: MpiSettings): number {
  if (unused.size === 0) return 0;
  if (unused.size < addresses.length - 1) {
    const members = [...unused].sort((left, right) => left - right).join(', ');
    process.stderr.write(`gantry-mpi: warning: the command started nothing in these members: ${members}\n`);
    return 0;
  }
  process.stderr.write(
    `gantry-mpi: the command exited with 0, but ran on only 1 of ${addresses.length} members, because it started nothing in the workers; ` +
      'use the mpirun of Open MPI 4 or 5, and keep the OMPI_MCA_* and PRTE_MCA_* variables in its environment\n',
  );
  return 1;
}

function awaitWorkers({ addresses, leaderPort }: MpiSettings): Promise<Map<number, Worker>> {
  const workers = new Map<number, Worker>();
  if (addresses.length === 1) return Promise.resolve(workers);
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => {
      const worker: Worker = { socket, calls: [] };
      let index: number | undefined;
      receive(socket, ({ member = 0, exitCode = 1 }) => {
        if (index !== undefined) return worker.calls.shift()?.finish(exitCode);
        if (!Number.isInteger(member) || member < 1 || member >= addresses.length || workers.has(member))
          return void socket.destroy();
        index = member;
        workers.set(member, worker);
        if (workers.size < addresses.length - 1) return;
        server.close();
        resolve(workers);
      });
      socket.on('close', () => {
        if (index !== undefined) workers.delete(index);
        for (const call of worker.calls.splice(0)) call.finish(unreachable);
      });
    });
    server.on('error', reject).listen(leaderPort, addresses[0]);
  });
}

/** The exit code of ssh when it cannot reach a host. */
const unreachable = 255;

/** Passes a command on to its worker, and removes that worker from `unused`. */
function relay(call: RemoteCall, workers: ReadonlyMap<number, Worker>, unused: Set<number>): void {
  const member = Number(/-(\d+)$/.exec(call.host)?.[1]);
  const worker = workers.get(member);
  if (!worker) {
    process.stderr.write(`gantry-mpi: host ${call.host} is not a connected worker of this job\n`);
    call.finish(unreachable);
    return;
  }
  unused.delete(member);
  worker.calls.push(call);
  send(worker.socket, { command: call.command });
}

/** Writes the host file into `directory`, and returns Open MPI's variables. */
function configure(
  { addresses, hostname, slots }: MpiSettings,
  directory: string,
  shell: string,
): NodeJS.ProcessEnv {
  const hostFile = join(directory, 'hosts');
  const hosts = addresses.map((_, index) => (index === 0 ? 'localhost' : hostname.replace(/0$/, `${index}`)));
  writeFileSync(hostFile, hosts.map((host) => `${host} slots=${slots}\n`).join(''));
  // Open MPI 4 and Open MPI 5 have different launchers, and each silently ignores the other's variables.
  const parameters: [version4: string, version5: string, value: string][] = [
    ['orte_default_hostfile', 'prte_default_hostfile', hostFile],
    ['plm_rsh_agent', 'plm_ssh_agent', shell],
    // Disable tree spawn, because workers cannot start each other's daemons.
    ['plm_rsh_no_tree_spawn', 'plm_ssh_no_tree_spawn', '1'],
    // Open MPI 5 waits forever if it may not call all workers at once.
    ['plm_rsh_num_concurrent', 'plm_ssh_num_concurrent', `${addresses.length}`],
    // Members that share a node can share its address, but mpirun must treat them as separate hosts.
    ['opal_if_do_not_resolve', 'prte_do_not_resolve', '1'],
    // Disable core binding, or Open MPI would bind the first rank of every member on a node to the same core.
    ['hwloc_base_binding_policy', 'hwloc_default_binding_policy', 'none'],
    // Start ranks on the daemon's main thread. With other threads, the daemon can miss the exit of a short-lived
    // rank, and mpirun then waits forever (PRRTE commit 8a730aa883).
    ['odls_base_max_threads', 'odls_base_max_threads', '0'],
  ];
  // Open MPI 5 finds no route from an IPv6 address to itself, so members that share an address must use IPv4.
  const sharesIPv4Address = addresses.every(isIPv4) && new Set(addresses).size < addresses.length;
  return {
    ...(sharesIPv4Address && { OMPI_MCA_btl_tcp_disable_family: '6' }),
    GANTRY_MPI_HOSTFILE: hostFile,
    OMPI_ALLOW_RUN_AS_ROOT: '1',
    OMPI_ALLOW_RUN_AS_ROOT_CONFIRM: '1',
    ...Object.fromEntries(
      parameters.flatMap(([version4, version5, value]) => [
        [`OMPI_MCA_${version4}`, value],
        [`PRTE_MCA_${version5}`, value],
      ]),
    ),
  };
}
