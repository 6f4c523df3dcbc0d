/** A process that the supervisor runs, in a local cluster or on an installed machine. */
import { join } from 'node:path';

export interface Part {
  name: string;
  command: string;
  args: string[];
  /** Added to its environment. Unlike an unknown flag, a variable does not stop an earlier build after a downgrade. */
  env?: Record<string, string>;
  /** Absent: it writes where its supervisor does. */
  logFile?: string;
  /** Where the API server is, for parts that read it from their kubeconfig. */
  apiPort?: number;
}

/** Where things are that the parts are made of. */
export interface Installation {
  /** The node binary. */
  node: string;
  /** The built tree (dist/). */
  dist: string;
}

export interface Program {
  name: string;
  /** Below dist/. */
  entry: string;
  args: readonly string[];
  env?: Record<string, string>;
  memoryMb: number;
}

export function processOf(
  { node, dist }: Installation,
  { name, entry, args, env, memoryMb }: Program,
): Pick<Part, 'name' | 'command' | 'args' | 'env'> {
  return {
    name,
    command: node,
    args: [
      // An agent forks for every tool it runs, which costs by the memory it has touched.
      `--max-semi-space-size=${memoryMb >= 1024 ? 16 : 2}`,
      `--max-old-space-size=${memoryMb}`,
      join(dist, entry),
      ...args,
    ],
    ...(env ? { env } : {}),
  };
}

/** What the supervisor of parts, and who waits for them, have to know. */
export interface SupervisedHome {
  /** Of the cluster. */
  name: string;
  /** There as long as the cluster is to run here. */
  recordFile: string;
  partsFile: string;
  logs: string;
}
