/**
 * Implements `gantry store move`, which copies data between stores, for example from a single server's
 * embedded store into etcd.
 */
import { existsSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { openStore, parseStoreAddress } from '../../api/store/open-store.ts';
import { systemClock } from '../../lib/clock.ts';
import { stderrLogger } from '../../lib/stderr-logger.ts';
import type { Output } from '../output.ts';
import { moveStore } from './move-store.ts';

/**
 * Copies the cluster's data from one store to another. `from` and `to` have the format of the API server's
 * `--store` flag. Neither store may be in use by an API server.
 */
export async function moveData(from: string, to: string, output: Output): Promise<number> {
  const source = parseStoreAddress(from);
  parseStoreAddress(to);
  if (source.type === 'embedded' && !existsSync(source.directory))
    throw new ApiError('NotFound', `store directory ${source.directory} does not exist`);
  const options = { clock: systemClock, logger: stderrLogger };
  const old = await openStore(from, options);
  try {
    const target = await openStore(to, { ...options, isMoveTarget: true });
    try {
      const keys = await moveStore(old, target);
      output.out(`${keys} keys moved; start the API servers with --store '${to}'\n`);
      return 0;
    } finally {
      await target.close();
    }
  } finally {
    await old.close();
  }
}
