/** A Vitest pool that starts each worker in a network namespace of its own (test/kit/isolated-network.ts). */
import { ForksPoolWorker, type PoolRunnerInitializer } from 'vitest/node';
import { isolationPrefix } from '../kit/isolated-network.ts';

const name = 'isolated-forks';

/** Returns Vitest's default pool where no namespace can be created. */
export function isolatedForks(): PoolRunnerInitializer | 'forks' {
  const prefix = isolationPrefix();
  if (!prefix) return 'forks';
  const [command, ...args] = prefix;
  const ownNode = process.execPath;

  class IsolatedWorker extends ForksPoolWorker {
    override readonly name = name;

    /** Vitest has no option for the program that it forks, but fork() reads `execPath` before start() returns. */
    override start(): Promise<void> {
      process.execPath = command;
      try {
        return super.start();
      } finally {
        process.execPath = ownNode;
      }
    }
  }

  return {
    name,
    createPoolWorker: (options) =>
      new IsolatedWorker({ ...options, execArgv: [...args, ownNode, ...options.execArgv] }),
  };
}
