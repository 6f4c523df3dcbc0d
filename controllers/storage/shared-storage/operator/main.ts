/**
 * The `gantry-storage` program, the operator of shared storage. It runs beside each Ceph monitor (see
 * ../jobs.ts), where Ceph's programs and the administrator's key are. The three instances elect a leader.
 */
import { randomUUID } from 'node:crypto';
import { sharedStorage } from '../../../../api/kinds/storage/shared-storage.ts';
import { loadClusterConfig } from '../../../../client/access/kubeconfig.ts';
import { connect } from '../../../../client/http-client.ts';
import { LeaderElection } from '../../../../client/leader-election.ts';
import { runProcess, terminated } from '../../../../lib/process-lifecycle.ts';
import { runCeph } from './ceph.ts';
import { planBalance } from './placement.ts';
import { operatorRuntime } from './runtime.ts';
import { cephSubvolumes } from './subvolumes.ts';

const tools = { ceph: runCeph, subvolumes: cephSubvolumes, planBalance };

runProcess(async () => {
  const client = connect(await loadClusterConfig([]));
  const election: LeaderElection = new LeaderElection({
    client,
    lease: sharedStorage,
    identity: `${process.env['ADDRESS']}_${randomUUID()}`,
    onStarted: (signal) => operatorRuntime(tools, { client: election.fence(client) }).run(signal),
  });
  election.start();
  await terminated();
  await election.stop();
  client.close();
});
