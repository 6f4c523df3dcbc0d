import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import { storeUrl } from '../../../cluster/etcd/store-member.ts';
import { machineHome } from '../../../cluster/install/machine-home.ts';
import { explainFailure } from '../../../cluster/install/own-member.ts';
import { systemClock } from '../../../lib/clock.ts';

it('does not blame other servers when the first server fails to start', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-own-member-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const home = machineHome({ config: directory, data: directory, run: directory });
  const place = { cluster: 'gantry', name: 's1', address: '198.51.100.10' };
  const machine = {
    ...place,
    server: { port: 6443, names: [], store: storeUrl([place], home.storePki), member: {} },
  };
  const error = new ApiError('Timeout', 'apiserver did not become ready');
  await expect(explainFailure(error, machine, { home, clock: systemClock })).rejects.toBe(error);
});
