// @module-tag ci
/** How a server's supervisor learns that a CA rotation has started. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { caRotation, reportKey } from '../../../api/kinds/access/rotations.ts';
import { readCredentialsRecord, writeCredentialsRecord } from '../../../client/access/credentials-record.ts';
import { connect } from '../../../client/http-client.ts';
import { followCaRotation } from '../../../cluster/credentials/server-rotation.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { createMachineHome, machineHome } from '../../../cluster/install/machine-home.ts';
import { writeIdentity } from '../../../cluster/install/node-identity.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { ApiServerProcess } from '../../kit/api-server-process.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';

it('a server reads the record only twice a minute, yet follows a rotation without waiting', async () => {
  const api = await ApiServerProcess.start();
  onTestFinished(() => api.stop());
  const place = await mkdtemp(join(tmpdir(), 'gantry-rotation-'));
  onTestFinished(() => rm(place, { recursive: true }));
  const home = machineHome({ config: place, data: place, run: place });
  const server = { store: 'memory', port: api.port, names: [] };
  await createMachineHome(home);
  await writeJson(home.recordFile, { cluster: 'test', name: 's1', address: '10.0.0.1', server });
  await writeIdentity(home.pki, 'ca', api.authority);
  const delays: number[] = [];
  // No timer of this clock fires.
  const clock: Clock = {
    ...systemClock,
    after: (delayMs) => {
      delays.push(delayMs);
      return { cancel: () => {} };
    },
  };
  const follower = followCaRotation({ home, reload: async () => {}, clock, logger });
  follower.start();
  onTestFinished(() => follower.stop());
  await eventuallyPasses(async () => expect(delays).toContain(30_000));

  const client = connect({
    server: `https://127.0.0.1:${api.port}`,
    ca: api.authority.certPem,
    clientCertificate: api.admin.certPem,
    clientKey: api.admin.keyPem,
    namespace: 'default',
  });
  onTestFinished(() => client.close());
  await writeCredentialsRecord(client, { [caRotation.key]: { id: 'one', phase: 'Prepare' } });
  const key = reportKey(caRotation, '10.0.0.1');
  await eventually('the server reports', async () => (await readCredentialsRecord(client))[key]);
});
