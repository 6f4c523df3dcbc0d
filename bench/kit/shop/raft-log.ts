/**
 * Warms etcd up for the soak test. etcd keeps between 5,000 and 15,000 writes in memory, and first reaches that maximum
 * at its second snapshot. The shop would need 100 minutes for that, during which the growth looks like a leak.
 */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { logProgress, type ShopCluster } from './shop-cluster.ts';

const leases = 1000;
/** Gives a write about the size of a task. */
const annotations = { padding: 'x'.repeat(2000) };

/** Creates and deletes Leases, of which the API server records no history. */
export async function fillRaftLog(cluster: ShopCluster): Promise<void> {
  logProgress("filling etcd's log");
  const items = Array.from({ length: leases }, (_, index) => ({
    metadata: { name: `warm-${index}`, annotations },
  }));
  const file = join(cluster.visitor.directory, 'leases.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'coordination.k8s.io/v1', kind: 'LeaseList', items }));
  const snapshots = join(cluster.servers[0]!.directory, 'data/store/member/snap');
  // Further clients would not help, because the API server combines concurrent writes into one entry of the log.
  while (readdirSync(snapshots).filter((name) => name.endsWith('.snap')).length < 2) {
    await cluster.gantry('create', '-f', file);
    await cluster.gantry('delete', '-f', file, '--no-wait');
  }
  logProgress("etcd's log is full");
}
