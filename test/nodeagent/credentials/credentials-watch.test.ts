/** Tests the agent's copy of the certificate revocation list, with and without an API server. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Revocations } from '../../../api/kinds/access/revocations.ts';
import { writeCredentialsRecord } from '../../../client/access/credentials-record.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { CredentialsWatch } from '../../../nodeagent/credentials/credentials-watch.ts';
import { nodeUser } from '../../api/server/test-server.ts';

it('the agent watches revocations, and knows them after a restart before the API server responds', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-credentials-'));
  const cluster = await testCluster();
  onTestFinished(() => cluster.stop().then(() => rm(directory, { recursive: true })));
  const options = { client: cluster.clientAs(nodeUser('n1')), directory, clock: cluster.clock, logger };
  let isRevoked = false;
  const note = (data: Record<string, string>): void => {
    isRevoked = new Revocations(data).of({ commonName: 'anna', serialNumber: '0A' }) !== undefined;
  };
  const first = await CredentialsWatch.open(options);
  first.follow(note);
  first.start();
  const revocation = { user: 'anna', serial: '0A', revokedAt: '2030-01-01T00:00:00Z' };
  await writeCredentialsRecord(cluster.client, { 'revoked.a': revocation });
  await cluster.until(() => isRevoked);
  await first.stop();

  isRevoked = false;
  const second = await CredentialsWatch.open(options);
  second.follow(note);
  expect([isRevoked, second.current]).toEqual([true, undefined]);
});
