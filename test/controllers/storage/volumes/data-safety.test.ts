// @module-tag ci
/**
 * Tests that only the reclaim policy deletes volume data. Runs the API server, all controllers and the node
 * agent's volume code, with the agent's own permissions, on real directories.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { claimHealth } from '../../../../api/kinds/health/storage.ts';
import {
  Event,
  Job,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../api/kinds/resources.ts';
import { localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import { hasDataAnnotation, localVolumeFinalizer } from '../../../../api/kinds/storage/volume-names.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { ClaimDirectories } from '../../../../nodeagent/volumes/claim-directories.ts';
import { LocalVolumes } from '../../../../nodeagent/volumes/local-volumes.ts';
import { storedVolumes } from '../../../../nodeagent/volumes/stored-volumes.ts';
import { removeStrayDirectories, volumeDirectoryIn } from '../../../../nodeagent/volumes/task-directory.ts';
import { nodeUser } from '../../../api/server/test-server.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
let rootDirectory: string;
let claims: ClaimDirectories;
let agent: LocalVolumes;
const key = { namespace: 'shop', name: 'data' };

function startAgent(): void {
  const client = plane.clientAs(nodeUser('n1'));
  claims = new ClaimDirectories({ rootDirectory, node: 'n1', client, clock: systemClock });
  const mounted = { records: () => [], evict: () => {}, events: { record: () => {} } };
  agent = new LocalVolumes({ client, node: 'n1', claims, logger: silentLogger, ...mounted });
  agent.start();
}

async function restartAgent(): Promise<void> {
  await agent.stop();
  startAgent();
}

beforeEach(async () => {
  plane = await ControlPlane.start();
  rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-volumes-'));
  await plane.addNode('n1', { leaseDurationSeconds: 3600 });
  await plane.client.create(Namespace, { metadata: { name: key.namespace } });
  plane.startControllers();
  startAgent();
});
afterEach(async () => {
  await agent.stop();
  await plane.stop();
  rmSync(rootDirectory, { recursive: true });
});

const claimIs = (phase: string) =>
  eventually(`the claim is ${phase}`, async () => {
    return (await plane.client.get(PersistentVolumeClaim, key)).status.phase === phase;
  });
const volumes = async (): Promise<PersistentVolume[]> => (await plane.client.list(PersistentVolume)).items;
const volumeIsGone = () => eventually('the volume is gone', async () => (await volumes()).length === 0);
const untilClaimLostEvent = (text: string) =>
  eventually(`an event with ${text}`, async () => {
    const { items } = await plane.client.list(Event, { namespace: key.namespace });
    return items.some(({ reason, message }) => reason === 'ClaimLost' && message?.includes(text));
  });

/** Creates a bound claim whose volume contains one file, as if a task had written to it. */
async function writtenVolume(reclaimPolicy: 'Delete' | 'Retain', metadata: object = {}) {
  const claim = await plane.client.create(PersistentVolumeClaim, {
    metadata: { ...key, ...metadata },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  const draft = localVolume(claim, { reclaimPolicy }, { node: 'n1', directory: claims.directory });
  const { name } = (await plane.client.create(PersistentVolume, draft)).metadata;
  await claimIs('Bound');
  const path = (await claims.open(draft.spec.local!.path))!;
  const file = join(path, 'rows');
  writeFileSync(file, 'precious');
  return { name, path, file };
}

it('a claim is Lost while its node does not exist, and its data stays', async () => {
  const { file } = await writtenVolume('Delete');
  await plane.client.delete(Node, { name: 'n1' });
  await claimIs('Lost');
  await untilClaimLostEvent('on node n1, and that node no longer exists');
  await plane.stopControllers();
  await plane.client.create(Node, { metadata: { name: 'n1' } });
  plane.startControllers();
  await claimIs('Bound');
  expect(existsSync(file)).toBe(true);
});

it('a claim is Lost while its directory is missing', async () => {
  const { path } = await writtenVolume('Delete');
  renameSync(path, `${path}.unmounted`);
  await restartAgent();
  await claimIs('Lost');
  await untilClaimLostEvent('that directory is missing');
  renameSync(`${path}.unmounted`, path);
  await restartAgent();
  await claimIs('Bound');
});

it("a claim is Lost if its volume is outside the node's volume directory, and that data stays", async () => {
  const { file } = await writtenVolume('Delete');
  const former = rootDirectory;
  onTestFinished(() => rmSync(former, { recursive: true }));
  rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-volumes-'));
  await restartAgent();
  await claimIs('Lost');
  await plane.client.delete(PersistentVolumeClaim, key);
  await volumeIsGone();
  expect(existsSync(file)).toBe(true);
});

it.each([
  ['Retain', 'Bound'],
  ['Delete', 'Lost'],
] as const)(
  'a restored claim is unknown until its node has looked for the data (policy %s)',
  async (policy, phase) => {
    const { name } = await writtenVolume(policy);
    const chunks: Buffer[] = [];
    for await (const chunk of plane.client.stream('/backup')) chunks.push(chunk);
    await plane.client.delete(PersistentVolumeClaim, key);
    await plane.client.delete(PersistentVolume, { name }).catch(undefinedIfNotFound);
    await volumeIsGone();
    await agent.stop();
    await plane.client.raw('/restore', {
      method: 'POST',
      body: Buffer.concat(chunks),
      contentType: 'application/gzip',
    });
    const healthIs = (state: string) =>
      eventually(`the claim is ${state}`, async () => {
        return claimHealth(await plane.client.get(PersistentVolumeClaim, key), { nowMs: 0 }).state === state;
      });
    await healthIs('Unknown');
    startAgent();
    await healthIs(phase === 'Bound' ? 'Healthy' : 'Failed');
    await claimIs(phase);
  },
);

it('a Lost claim is Bound again when an administrator lets its volume start empty', async () => {
  const { name, path } = await writtenVolume('Delete');
  rmSync(path, { recursive: true });
  await restartAgent();
  await claimIs('Lost');
  const body = { metadata: { annotations: { [hasDataAnnotation]: null } } };
  await plane.client.patch(PersistentVolume, { name }, { type: 'merge', body });
  await claimIs('Bound');
  expect(await claims.open(path)).toBe(path);
});

const deletions = {
  claim: () => plane.client.delete(PersistentVolumeClaim, key),
  namespace: () => plane.client.delete(Namespace, { name: key.namespace }),
};

it.each(['claim', 'namespace'] as const)(
  'deleting the %s deletes the data with policy Delete',
  async (what) => {
    const { path } = await writtenVolume('Delete');
    await deletions[what]();
    await volumeIsGone();
    expect(existsSync(path)).toBe(false);
  },
);

it.each(['claim', 'namespace'] as const)(
  'deleting the %s, and then the volume, keeps the data with policy Retain',
  async (what) => {
    const { name, file } = await writtenVolume('Retain');
    await deletions[what]();
    await eventually('it is released', async () => (await volumes())[0]?.status.phase === 'Released');
    await plane.client.delete(PersistentVolume, { name });
    await volumeIsGone();
    expect(existsSync(file)).toBe(true);
  },
);

it('a released volume is not deleted if an administrator makes it available just before', async () => {
  const { name, file } = await writtenVolume('Delete');
  await plane.stopControllers();
  let isAnswered = false;
  plane.startControllers((client) => {
    const remove = client.delete.bind(client);
    client.delete = async (resource, ...rest) => {
      if (resource.kind !== PersistentVolume.kind) return remove(resource, ...rest);
      const body = { spec: { claimRef: null } };
      await plane.client.patch(PersistentVolume, { name }, { type: 'merge', body });
      return remove(resource, ...rest).finally(() => {
        isAnswered = true;
      });
    };
    return client;
  });
  await deletions.claim();
  await eventually('the controller has tried to delete the volume', () => isAnswered);
  expect((await volumes()).map(({ metadata }) => metadata.deletionTimestamp)).toEqual([undefined]);
  await eventually('it is available', async () => (await volumes())[0]?.status.phase === 'Available');
  expect(existsSync(file)).toBe(true);
});

it('a volume stays until the agent has succeeded in deleting its data', async () => {
  const { path } = await writtenVolume('Delete');
  const remove = vi.spyOn(claims, 'remove').mockRejectedValue(new Error('EIO'));
  await deletions.claim();
  await eventually('the agent retries', () => remove.mock.calls.length > 1);
  expect(await volumes()).toMatchObject([{ metadata: { finalizers: [localVolumeFinalizer] } }]);
  remove.mockRestore();
  await volumeIsGone();
  expect(existsSync(path)).toBe(false);
});

it('a volume that is deleted while it is bound keeps its data until the claim is deleted', async () => {
  const { name, file } = await writtenVolume('Delete');
  await plane.client.delete(PersistentVolume, { name });
  await restartAgent();
  await claimIs('Bound');
  expect((await volumes())[0]?.metadata.finalizers).toContain('kubernetes.io/pv-protection');
  expect(existsSync(file)).toBe(true);
  await deletions.claim();
  await volumeIsGone();
  expect(existsSync(file)).toBe(false);
});

it('a job keeps its claims by default when it is scaled down and when it is deleted', async () => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const job = { namespace: key.namespace, name: 'db' };
  await plane.client.create(Job, {
    metadata: job,
    spec: {
      type: 'Service',
      identity: { name: 'db', volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }] },
      template: { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } },
    } as never,
  });
  await eventually('its task', async () => (await plane.tasks(key.namespace)).length === 1);
  await plane.client.patch(Job, job, { type: 'merge', body: { spec: { replicas: 0 } } });
  await eventually('no task', async () => (await plane.tasks(key.namespace)).length === 0);
  await plane.client.delete(Job, job);
  const { items } = await plane.client.list(PersistentVolumeClaim, { namespace: key.namespace });
  expect(
    items.map(({ metadata }) => [metadata.name, metadata.ownerReferences ?? [], metadata.deletionTimestamp]),
  ).toEqual([['data-db-0', [], undefined]]);
});

it('the agent does not delete unknown directories, such as those of an earlier cluster', async () => {
  const foreign = join(claims.directory, 'pvc-of-another-cluster');
  mkdirSync(foreign, { recursive: true });
  writeFileSync(join(foreign, 'rows'), 'precious');
  await restartAgent();
  await removeStrayDirectories(volumeDirectoryIn(rootDirectory), new Set());
  await writtenVolume('Delete');
  expect((await storedVolumes(rootDirectory)).map(({ spec }) => spec?.claimRef?.name).sort()).toEqual([
    'data',
    undefined,
  ]);
  await deletions.claim();
  await volumeIsGone();
  expect(await storedVolumes(rootDirectory)).toMatchObject([{ path: foreign }]);
});
