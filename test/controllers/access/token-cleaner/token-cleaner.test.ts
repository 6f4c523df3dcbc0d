/** Tests which Secrets the token cleaner deletes, against the real API server. */
import { expect, onTestFinished, test } from 'vitest';
import { bootstrapSecretOf } from '../../../../api/kinds/access/bootstrap-secret.ts';
import { Secret } from '../../../../api/kinds/resources.ts';
import { onClock, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { ControlPlane } from '../../control-plane.ts';

test('only bootstrap tokens in kube-system are deleted, and only once they have expired', async () => {
  const cluster = await testCluster();
  const { client, clock } = cluster;
  const plane = ControlPlane.around(cluster);
  onTestFinished(async () => {
    await onClock(clock, plane.stopControllers());
    await cluster.stop();
  });
  const token = (id: string, expiresMs?: number) =>
    bootstrapSecretOf({ id, secret: '0123456789abcdef' }, { expiresMs });
  const pastMs = clock.now() - 1000;
  for (const secret of [
    { ...token('copied', pastMs), metadata: { namespace: 'default', name: 'bootstrap-token-copied' } },
    { ...token('opaque', pastMs), type: 'Opaque' },
    token('always'),
    token('future', clock.now() + 120_000),
    token('lapsed', pastMs),
  ])
    await client.create(Secret, secret);
  const left = async () =>
    (await client.list(Secret, {})).items.map(({ metadata }) => metadata.name.slice(-6)).sort();

  plane.startControllers(undefined, { clock, isChosen: (name) => name === 'token-cleaner' });
  await cluster.until(async () => !(await left()).includes('lapsed'));
  expect(await left()).toEqual(['always', 'copied', 'future', 'opaque']);
  await clock.advance(120_000);
  await cluster.until(async () => !(await left()).includes('future'));
  expect(await left()).toEqual(['always', 'copied', 'opaque']);
});
