/**
 * The leader's side of the MPI helper. It waits until all workers have connected, runs the user's command
 * with Open MPI's settings, and passes the commands of mpirun on to the workers.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { exitCodeOf, type MpiSettings, receive, send, stopSignals } from './protocol.ts';

interface Worker {
  socket: Socket;
  /** The rsh processes that wait for this worker's exit codes, oldest first. */
  callers: Socket[];
}

/** Returns the exit code of the command. */
export async function lead(
  settings: MpiSettings,
  [command = '', ...args]: string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  let stop = (signal: NodeJS.Signals): unknown => process.exit(exitCodeOf({ signal }));
  for (const signal of stopSignals) process.on(signal, () => stop(signal));
  const workers = await awaitWorkers(settings);
  // Only this user can enter the directory, so nobody else can send commands to the workers.
  const directory = mkdtempSync(join(tmpdir(), 'gantry-mpi-'));
  try {
    await once(relay(workers).listen(join(directory, 'socket')), 'listening');
    const env = { ...configure(settings, directory), ...environment };
    const child = execa(command, args, {
      stdio: 'inherit',
      env,
      reject: false,
      cleanup: false,
      forceKillAfterDelay: false,
    });
    stop = (signal) => child.kill(signal);
    return exitCodeOf(await child);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function awaitWorkers({ addresses, leaderPort }: MpiSettings): Promise<Map<number, Worker>> {
  const workers = new Map<number, Worker>();
  if (addresses.length === 1) return Promise.resolve(workers);
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => {
      const worker: Worker = { socket, callers: [] };
      let index: number | undefined;
      receive(socket, ({ member = 0, exitCode = 1 }) => {
        if (index !== undefined) return answer(worker.callers.shift(), exitCode);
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
        for (const caller of worker.callers) answer(caller, unreachable);
      });
    });
    server.on('error', reject).listen(leaderPort, addresses[0]);
  });
}

/** The exit code of ssh when it cannot reach a host. */
const unreachable = 255;

function answer(caller: Socket | undefined, exitCode: number): void {
  if (caller) send(caller, { exitCode });
}

function relay(workers: ReadonlyMap<number, Worker>): ReturnType<typeof createServer> {
  return createServer((caller) =>
    receive(caller, ({ member = 0, command = '' }) => {
      const worker = workers.get(member);
      if (!worker) return answer(caller, unreachable);
      worker.callers.push(caller);
      send(worker.socket, { command });
    }),
  );
}

/** Writes the host file and the remote shell into `directory`, and returns Open MPI's variables. */
function configure(
  { addresses, hostname, slots, program }: MpiSettings,
  directory: string,
): NodeJS.ProcessEnv {
  const [hostFile, shell] = [join(directory, 'hosts'), join(directory, 'rsh')];
  const hosts = addresses.map((_, index) => (index === 0 ? 'localhost' : hostname.replace(/0$/, `${index}`)));
  writeFileSync(hostFile, hosts.map((host) => `${host} slots=${slots}\n`).join(''));
  writeFileSync(shell, `exec ${program} rsh ${shellQuoted(join(directory, 'socket'))} "$@"\n`);
  const parameters = {
    orte_default_hostfile: hostFile,
    plm_rsh_agent: `/bin/sh ${shell}`,
    // Workers cannot start each other's daemons.
    plm_rsh_no_tree_spawn: '1',
    // Each remote shell is a Node.js process, and counts against the leader's memory limit.
    plm_rsh_num_concurrent: '2',
    // Members that share a node can share its address, but mpirun must treat them as separate hosts.
    opal_if_do_not_resolve: '1',
    // Open MPI would bind the first rank of every member on a node to the same core.
    hwloc_base_binding_policy: 'none',
  };
  return {
    GANTRY_MPI_HOSTFILE: hostFile,
    OMPI_ALLOW_RUN_AS_ROOT: '1',
    OMPI_ALLOW_RUN_AS_ROOT_CONFIRM: '1',
    ...Object.fromEntries(Object.entries(parameters).map(([name, value]) => [`OMPI_MCA_${name}`, value])),
  };
}
