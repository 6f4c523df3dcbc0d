/**
 * Measures the TCP sockets of a task: the queues of its listeners, who connects to it, and its ephemeral ports.
 *
 * Invariant: on the node's network, only the task's own sockets and the connections to its listeners are reported.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import type { DestinationUse, ListenerUse, NetworkUse } from '../../../api/kinds/tasks/limit-report.ts';
import type { Clock } from '../../../lib/clock.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { sumBy } from '../../../lib/sum.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { interfaceTraffic } from '../network-usage.ts';
import { addressOf, parseSocket, type TcpSocket, tcpStates } from '../socket-table.ts';

/** Has room for every ephemeral port of the default range. */
const maxSockets = 40_000;
const maxReadMs = 250;
const maxListeners = 16;
const maxDestinations = 5;
const maxPeers = 100;

/**
 * Starts a sample of the network of process `pid`, which the returned function ends. `owned` has the inodes of the
 * task's sockets, if it shares the node's network.
 */
export function sampleNetwork(
  pid: number,
  owned: ReadonlySet<string> | undefined,
  clock: Clock,
): () => { use: NetworkUse; isPartial: boolean } {
  const read = () => {
    const traffic = interfaceTraffic(pid);
    return {
      atMs: clock.monotonicMs(),
      overflows: netstatCounter(readIfExists(`/proc/${pid}/net/netstat`), 'ListenOverflows'),
      ingress: sumBy(traffic, ({ receive }) => receive.bytes),
      egress: sumBy(traffic, ({ transmit }) => transmit.bytes),
      ...(owned?.size === 0 ? { sockets: [], isPartial: false } : readSockets(pid, clock)),
    };
  };
  const { sockets: earlier, ...before } = read();
  const waiting = earlier.filter(isWaiting);
  return () => {
    const after = read();
    const rate = (way: 'ingress' | 'egress'): number =>
      Math.round(((after[way] - before[way]) * 8000) / (after.atMs - before.atMs));
    const counters = !owned && {
      newOverflows: after.overflows - before.overflows,
      bitsPerSecond: { ingress: rate('ingress'), egress: rate('egress') },
    };
    return {
      use: { ...socketUseOf(waiting, after.sockets, owned), ...counters },
      isPartial: after.isPartial,
    };
  };
}

function readSockets(pid: number, clock: Clock): { sockets: TcpSocket[]; isPartial: boolean } {
  const sockets: TcpSocket[] = [];
  const buffer = Buffer.alloc(64 * 1024);
  let isPartial = false;
  for (const table of ['tcp', 'tcp6']) {
    const descriptor = tryOrUndefined(() => openSync(`/proc/${pid}/net/${table}`, 'r'));
    if (descriptor === undefined) continue;
    const [untilMs, most] = [clock.monotonicMs() + maxReadMs, sockets.length + maxSockets];
    // The kernel returns whole lines.
    for (let bytes = 1; bytes > 0;) {
      bytes = tryOrUndefined(() => readSync(descriptor, buffer)) ?? 0;
      const lines = buffer.toString('latin1', 0, bytes).split('\n');
      sockets.push(...lines.flatMap((line) => parseSocket(line) ?? []));
      // A busy machine can use up the time before a small table has been read.
      if (sockets.length < most && (sockets.length < 1000 || clock.monotonicMs() < untilMs)) continue;
      isPartial ||= bytes > 0;
      break;
    }
    closeSync(descriptor);
  }
  return { sockets, isPartial };
}

/** Parses /proc/net/netstat, in which a line of names precedes each line of values. Pure. */
export function netstatCounter(text: string, name: string): number {
  const lines = text.split('\n').map((line) => line.split(' '));
  const at = lines.findIndex((words) => words.includes(name));
  return Number(lines[at + 1]?.[lines[at]?.indexOf(name) ?? -1] ?? 0);
}

const isOpen = ({ state }: TcpSocket): boolean =>
  state === tcpStates.established || state === tcpStates.closeWait;
/** A connection gets its inode when the program accepts it. */
const isAccepted = ({ inode }: TcpSocket): boolean => inode !== '0';
const isWaiting = (socket: TcpSocket): boolean =>
  isOpen(socket) && (!isAccepted(socket) || socket.unreadBytes > 0);
const keyOf = ({ local, remote }: TcpSocket): string => `${local.port} ${remote.hex} ${remote.port}`;
const count = <T>(items: readonly T[], matches: (item: T) => boolean): number => items.filter(matches).length;

/** Summarizes the sockets at the end of a sample. `before` are those at its start. Pure. */
export function socketUseOf(
  before: readonly TcpSocket[],
  sockets: readonly TcpSocket[],
  owned: ReadonlySet<string> | undefined,
): Pick<NetworkUse, 'listeners' | 'destinations'> {
  const isOwn = ({ inode }: TcpSocket): boolean => owned?.has(inode) ?? true;
  const listening = Map.groupBy(
    sockets.filter((each) => each.isListening && isOwn(each)),
    ({ local }) => local.port,
  );
  const bound = new Set([...listening.values()].flat().map(({ local }) => `${local.hex} ${local.port}`));
  const isIncoming = ({ local: { hex, port } }: TcpSocket): boolean =>
    bound.has(`${hex} ${port}`) || bound.has(`${'0'.repeat(hex.length)} ${port}`);
  const connections = sockets.filter(({ isListening }) => !isListening);
  const incoming = Map.groupBy(connections.filter(isIncoming).filter(isOpen), ({ local }) => local.port);
  const earlier = new Map(before.filter(isWaiting).map((each) => [keyOf(each), each]));
  const listeners = [...listening.keys()]
    .map((port) => listenerUseOf(port, incoming.get(port) ?? [], earlier))
    .sort((left, right) => right.connections - left.connections);
  const outgoing = connections.filter((each) => !isIncoming(each) && isOwn(each));
  const destinations = largestGroups(outgoing, ({ remote }) => `${remote.hex} ${remote.port}`)
    .slice(0, maxDestinations)
    .map(
      (group): DestinationUse => ({
        address: addressOf(group[0]!.remote.hex),
        port: group[0]!.remote.port,
        sockets: group.length,
        timeWait: count(group, ({ state }) => state === tcpStates.timeWait),
        closeWait: count(group, ({ state }) => state === tcpStates.closeWait),
      }),
    );
  return { listeners: listeners.slice(0, maxListeners), destinations };
}

function listenerUseOf(
  port: number,
  open: readonly TcpSocket[],
  earlier: Map<string, TcpSocket>,
): ListenerUse {
  const accepted = open.filter(isAccepted);
  return {
    port,
    connections: open.length,
    unaccepted: count(open, (each) => !isAccepted(each) && earlier.has(keyOf(each))),
    // The end of a stream counts as one byte. The unread bytes of a connection that is in use go up and down.
    unread: count(
      accepted,
      (each) => each.unreadBytes > 1 && earlier.get(keyOf(each))?.unreadBytes === each.unreadBytes,
    ),
    closeWait: count(accepted, ({ state }) => state === tcpStates.closeWait),
    peers: largestGroups(open, ({ remote }) => remote.hex)
      .slice(0, maxPeers)
      .map((group) => ({
        address: addressOf(group[0]!.remote.hex),
        connections: group.length,
      })),
  };
}

function largestGroups(sockets: readonly TcpSocket[], keyFor: (socket: TcpSocket) => string): TcpSocket[][] {
  return [...Map.groupBy(sockets, keyFor).values()].sort((left, right) => right.length - left.length);
}
