/** Tests which replica count the release of an application leaves on an autoscaled workload. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { applicationAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { Deployment, HorizontalPodAutoscaler } from '../../../api/kinds/resources.ts';
import { applyTogether } from '../../../operations/apply/apply-objects.ts';
import { generatedManifest } from '../../../operations/apply/manifest.ts';
import { desiredObjects } from '../../../operations/apply/manifest-objects.ts';
import { autoscaledReplicas } from '../../../operations/apply/scaled-replicas.ts';
import { serverSideFallback } from '../../../operations/apply/server-side-apply.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

const metadata = {
  namespace: 'default',
  name: 'web',
  annotations: { [applicationAnnotation]: 'default/shop' },
};
const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
const autoscaler = {
  apiVersion: 'autoscaling/v2',
  kind: 'HorizontalPodAutoscaler',
  metadata,
  spec: { scaleTargetRef, maxReplicas: 9 },
};

function deployment(replicas?: number) {
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'web:1' }] } };
  const spec = { ...(replicas !== undefined && { replicas }), selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec };
}

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
  await line.gantry('apply -f -', { stdin: JSON.stringify(deployment()) });
  await line.cluster.client.create(HorizontalPodAutoscaler, autoscaler);
  await line.gantry('scale deploy/web --replicas 3');
});
afterEach(() => line.stop());

function desired(replicas?: number) {
  const { client, clock } = line.cluster;
  const manifest = generatedManifest(deployment(replicas), { file: 'release', line: 1, column: 1, text: '' });
  return desiredObjects(
    [manifest],
    { client, namespace: 'default', discovery: new Discovery(client, clock) },
    {},
  );
}

async function afterRollback(replicas: number, objects: (typeof autoscaler)[], settings = {}) {
  const { client } = line.cluster;
  const release = { objects, isRollback: true };
  await applyTogether(client, await desired(replicas), {
    parameters: {},
    clientDryRun: false,
    release,
    ...settings,
  });
  return (await client.get(Deployment, metadata)).spec.replicas;
}

// Public case 76
it.each([{}, { serverSide: serverSideFallback }])(
  'a rollback keeps the replicas that an autoscaler manages (%j)',
  async (settings) => {
    expect(await afterRollback(1, [autoscaler], settings)).toBe(3);
    expect(await afterRollback(2, [autoscaler], settings)).toBe(3);
    expect(await afterRollback(0, [autoscaler], settings)).toBe(0);
  },
);

it("a rollback restores the replicas if it removes the application's autoscaler, but not under another's", async () => {
  expect(await afterRollback(1, [])).toBe(1);
  const body = { metadata: { annotations: null } };
  await line.cluster.client.patch(HorizontalPodAutoscaler, metadata, { type: 'merge', body });
  await line.gantry('scale deploy/web --replicas 3');
  expect(await afterRollback(2, [])).toBe(3);
});

it('a writer of whole objects gets the live replicas, also for a manifest without any', async () => {
  const [wanted] = await desired();
  expect(await autoscaledReplicas(line.cluster.client, wanted!, [autoscaler])).toBe(3);
  expect(await autoscaledReplicas(line.cluster.client, wanted!, [])).toBeUndefined();
});
