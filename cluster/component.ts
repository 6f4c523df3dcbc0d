/** A process that the supervisor runs, in a local cluster or on an installed machine. */
import { totalmem } from 'node:os';
import { join } from 'node:path';

export interface Component {
  name: string;
  command: string;
  args: string[];
  /**
   * Extra environment variables. Prefer these to new flags: after a downgrade, an older build ignores unknown
   * variables but exits on unknown flags.
   */
  env?: Record<string, string>;
  /** The component's log file. If unset, the component inherits the supervisor's output. */
  logFile?: string;
  /**
   * The API server's port. Set this for a component that reads the port from its kubeconfig, so that the
   * supervisor restarts the component when the port changes.
   */
  apiPort?: number;
}

/** The paths of the Gantry installation that components run from. */
export interface Installation {
  /** The path of the Node.js binary. */
  node: string;
  /** The path of the build output (dist/). */
  dist: string;
}

export interface Program {
  name: string;
  /** The entry script's path, relative to dist/. */
  entry: string;
  args: readonly string[];
  env?: Record<string, string>;
  memoryMb: number;
}

/**
 * Returns the heap limit of a control plane process, whose memory grows with the cluster: half of the machine's
 * memory in whole GiB, and at least 2 GiB.
 */
export function controlPlaneMemoryMb(): number {
  const bytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return Math.max(2, Math.round(bytes / 2 / 1024 ** 3)) * 1024;
}

/** Without these, V8 shrinks an idle process, and the next burst of requests is slower (design 0092). */
const stayWarmFlags = ['--no-memory-reducer', '--min-semi-space-size=16', '--retain-maps-for-n-gc=1000'];

export function processOf(
  { node, dist }: Installation,
  { name, entry, args, env, memoryMb }: Program,
): Pick<Component, 'name' | 'command' | 'args' | 'env'> {
  return {
    name,
    command: node,
    args: [
      // Limit the size of V8's young generation heap for the node agent. The agent forks for every tool that
      // it runs, and forking is slower the more memory the process uses.
      `--max-semi-space-size=${memoryMb >= 1024 ? 16 : 2}`,
      `--max-old-space-size=${memoryMb}`,
      // By default, V8 lets a heap with a high limit grow to four times its live size between collections.
      '--heap-growing-percent=50',
      // With a small heap, collecting that often would cost up to a quarter of the throughput.
      ...(memoryMb >= 1024 ? [`--initial-old-space-size=${name === 'apiserver' ? 160 : 96}`] : []),
      ...(name === 'apiserver' ? stayWarmFlags : []),
      // Node.js 20 would spend 70 ms on parsing its bundled CAs. Only the API server uses them by default.
      ...(name === 'apiserver' ? [] : ['--use-openssl-ca']),
      join(dist, entry),
      ...args,
    ],
    ...(env ? { env } : {}),
  };
}

/** The paths used by the supervisor, and by CLI commands that wait for the supervised components to start. */
export interface SupervisedHome {
  /** The cluster name. */
  name: string;
  /**
   * The path of the cluster's saved configuration: cluster.json or machine.json. While this file exists, the
   * cluster's components should be running on this machine.
   */
  recordFile: string;
  partsFile: string;
  logs: string;
}
