/**
 * The conformance suite that every store implementation must pass. It also runs against real etcd, which is
 * the reference for correct behaviour. Crash durability and fault injection are tested in separate files.
 */
import { afterEach, beforeEach, describe } from 'vitest';
import type { Backend, OpenBackend } from './backend.ts';
import { historyContract } from './contract-history.ts';
import { leaseContract } from './contract-leases.ts';
import { readContract } from './contract-reads.ts';
import { restartContract } from './contract-restart.ts';
import { watchContract } from './contract-watch.ts';
import { writeContract } from './contract-writes.ts';

export interface ContractOptions {
  /** Whether the store's data survives a restart. */
  durable: boolean;
}

export function storeContract(open: OpenBackend, { durable }: ContractOptions): void {
  describe('contract', () => {
    let backend: Backend;
    beforeEach(async () => {
      backend = await open();
    });
    afterEach(() => backend.close());

    const current = (): Backend => backend;
    writeContract(current);
    readContract(current);
    watchContract(current);
    leaseContract(current);
    historyContract(current);
    if (durable) restartContract(current);
  });
}
