/**
 * Authenticates callers of the plain HTTP endpoints that only the machine's operator may use. There are two
 * such endpoints: the Mesos master when it has no credentials configured, and the endpoint that shows the
 * scheduler's decisions.
 *
 * The caller's address and user ID are not enough to identify the operator. A task on the host network shares
 * the node's loopback interface, and may run as root.
 *
 * Invariant: a connection is accepted only if the calling process can be found and meets all of these
 * conditions:
 * - It runs as the same user as this process, or as root.
 * - It is in the same PID namespace as this process. This excludes containers without `hostPID`.
 * - It is not a Gantry component that opens connections on behalf of cluster users.
 */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { getOrCreate } from '../../lib/maps.ts';
import { type ConnectionEndpoints, holds, type PeerSocket, peerSocket } from './socket-owner.ts';

/**
 * Matches the entry scripts of the node agent, the controllers and the API server. A local connection from
 * one of these processes is never trusted as coming from the machine's operator. The reason is that they open
 * connections on behalf of other users, for port forwarding, proxies, probes and webhooks.
 */
const relays = /(^|\/)(nodeagent|controllers|api\/server)\/main\.[jt]s$/;
const mostRecentCallers = 8;

export class LocalCallers {
  readonly #decided = new WeakMap<ConnectionEndpoints, Promise<string | undefined>>();
  /**
   * The PIDs of processes that connected recently. To find the process behind a new connection, these are
   * checked before all others. This avoids a scan of all processes each time the same client reconnects.
   */
  #recentPids: number[] = [];

  /**
   * Returns the reason to reject the process that opened this connection, or undefined if it is allowed. The
   * process must run on this machine, as root or as the same user as this server. Tasks, and connections that
   * Gantry forwards for cluster users, are rejected. The result is cached per connection.
   */
  refusalOf(connection: ConnectionEndpoints): Promise<string | undefined> {
    return getOrCreate(this.#decided, connection, () => this.#decide(connection));
  }

  async #decide(connection: ConnectionEndpoints): Promise<string | undefined> {
    // On platforms other than Linux, only check that the caller is on this machine. Those platforms run no
    // tasks, and have no /proc in which to look up the caller.
    if (process.platform !== 'linux')
      return connection.remoteAddress === connection.localAddress
        ? undefined
        : 'the caller is on another machine';
    const socket = await peerSocket(connection);
    if (!socket) return 'the caller is on another machine or in another network namespace';
    if (socket.uid !== 0 && socket.uid !== process.geteuid?.())
      return `the caller runs as another user (uid ${socket.uid})`;
    const pid = await this.#holderOf(socket);
    if (pid === undefined) return 'the caller is a task, runs in a container, or cannot be identified';
    const words = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => undefined);
    return words === undefined || words.split('\0').some((word) => relays.test(word))
      ? 'the connection was forwarded by a Gantry component'
      : undefined;
  }

  /**
   * Returns the PID of the process that has the socket open. Only processes in the current PID namespace are
   * considered.
   */
  async #holderOf(socket: PeerSocket): Promise<number | undefined> {
    const own = await pidNamespaceOf('self');
    const search = async (pids: readonly number[]): Promise<number | undefined> => {
      for (const pid of pids)
        if ((await pidNamespaceOf(pid)) === own && (await holds(pid, socket))) return pid;
      return undefined;
    };
    const pid =
      own === undefined ? undefined : ((await search(this.#recentPids)) ?? (await search(await allPids())));
    if (pid !== undefined)
      this.#recentPids = [...new Set([pid, ...this.#recentPids])].slice(0, mostRecentCallers);
    return pid;
  }
}

function pidNamespaceOf(pid: number | 'self'): Promise<string | undefined> {
  return readlink(`/proc/${pid}/ns/pid`).catch(() => undefined);
}

/** Returns all PIDs, highest first, because the process that made a request has usually just started. */
async function allPids(): Promise<number[]> {
  const names = await readdir('/proc').catch(() => []);
  return names
    .map(Number)
    .filter(Number.isInteger)
    .sort((left, right) => right - left);
}
