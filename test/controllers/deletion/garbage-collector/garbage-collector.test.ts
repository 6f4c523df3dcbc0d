// @module-tag ci
/** Tests the garbage collector and the namespace controller against the real API server. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { namespaceFinalizer } from '../../../../api/kinds/names.ts';
import {
  ClusterRole,
  ConfigMap,
  Job,
  Namespace,
  NetworkPolicy,
  Task,
} from '../../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { type OwnerReference, ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client, DeleteParameters } from '../../../../client/client.ts';
import { FaultyClient } from '../../../../client/testing/index.ts';
import { reconcileNamespace } from '../../../../controllers/deletion/namespace/namespace.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const web = { namespace: 'default', name: 'web' };
const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1d'] }] } };

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});

afterEach(() => plane.stop());

async function createConfigMap(name: string, ...ownerReferences: OwnerReference[]): Promise<ConfigMap> {
  return plane.client.create(ConfigMap, { metadata: { namespace: 'default', name, ownerReferences } });
}

function referenceTo(object: ConfigMap): OwnerReference {
  const { name, uid = '' } = object.metadata;
  return { apiVersion: 'v1', kind: 'ConfigMap', name, uid, blockOwnerDeletion: true };
}

async function expectConfigMaps(...names: string[]): Promise<void> {
  await vi.waitFor(async () => {
    const { items } = await plane.client.list(ConfigMap, { namespace: 'default' });
    expect(items.map(({ metadata }) => metadata.name).sort()).toEqual(names);
  }, patience);
}

/** Waits long enough for a faulty garbage collector to delete something that it should keep. */
const aWhile = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 300));

describe('background deletion', () => {
  test('deletes dependents recursively after their owner', async () => {
    plane.startControllers();
    const top = await createConfigMap('top');
    const middle = await createConfigMap('middle', referenceTo(top));
    await createConfigMap('bottom', referenceTo(middle));
    await createConfigMap('other');
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'top' });
    await expectConfigMaps('other');
  });

  test('deletes the dependents of a Pod with its task, and leaves their references as written', async () => {
    plane.startControllers();
    const task = await plane.client.create(Task, { metadata: web, spec: template.spec });
    const owner = { ...ownerReference(task), apiVersion: 'v1', kind: 'Pod' };
    expect((await createConfigMap('child', owner)).metadata.ownerReferences).toEqual([owner]);
    await createConfigMap('stray', { ...owner, uid: 'of-an-earlier-pod' });
    await expectConfigMaps('child');
    await plane.client.delete(Task, web);
    await expectConfigMaps();
  });

  test('deletes the dependents of an owner that was deleted before the collector started', async () => {
    const top = await createConfigMap('top');
    await createConfigMap('child', referenceTo(top));
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'top' });
    plane.startControllers();
    await expectConfigMaps();
  });

  test("a reference with an owner's UID and a wrong name does not make that owner count as deleted", async () => {
    plane.startControllers();
    const [top, other] = [await createConfigMap('top'), await createConfigMap('other')];
    await createConfigMap('child', referenceTo(top), referenceTo(other));
    await createConfigMap('stray', { ...referenceTo(top), name: 'wrong' });
    await expectConfigMaps('child', 'other', 'top');
    await plane.client.delete(ConfigMap, other.metadata);
    await vi.waitFor(async () => {
      const child = await plane.client.get(ConfigMap, { namespace: 'default', name: 'child' });
      expect(child.metadata.ownerReferences).toEqual([referenceTo(top)]);
    }, patience);
  });

  test('does not treat an object with the same name but another UID as the owner', async () => {
    const top = await createConfigMap('top');
    await createConfigMap('child', referenceTo(top));
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'top' });
    await createConfigMap('top');
    plane.startControllers();
    await expectConfigMaps('top');
  });

  test('deletes a dependent with two owners only when both are deleted', async () => {
    plane.startControllers();
    const [first, second] = [await createConfigMap('first'), await createConfigMap('second')];
    await createConfigMap('child', referenceTo(first), referenceTo(second));
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'first' });
    await vi.waitFor(async () => {
      const child = await plane.client.get(ConfigMap, { namespace: 'default', name: 'child' });
      expect(child.metadata.ownerReferences).toEqual([referenceTo(second)]);
    }, patience);
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'second' });
    await expectConfigMaps();
  });

  test('retries deleting a dependent after a conflict', async () => {
    plane.startControllers((client) => {
      const conflicts = { fault: 'conflict', verb: 'delete', kind: 'ConfigMap', times: 3 } as const;
      return new FaultyClient(client).inject(conflicts).client;
    });
    const top = await createConfigMap('top');
    await createConfigMap('child', referenceTo(top));
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'top' });
    await expectConfigMaps();
  });

  test('keeps a dependent whose owner is of an unknown kind', async () => {
    plane.startControllers();
    await createConfigMap('child', { apiVersion: 'demo.dev/v1', kind: 'Backup', name: 'b', uid: 'u' });
    await aWhile();
    await expectConfigMaps('child');
  });
});

describe('foreground deletion', () => {
  const foreground = { propagationPolicy: 'Foreground' } as const;

  test("keeps a dependent that has another owner, and removes the deleted owner's reference", async () => {
    plane.startControllers();
    const [first, second] = [await createConfigMap('first'), await createConfigMap('second')];
    await createConfigMap('child', referenceTo(first), referenceTo(second));
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'first' }, foreground);
    await expectConfigMaps('child', 'second');
    const child = await plane.client.get(ConfigMap, { namespace: 'default', name: 'child' });
    expect(child.metadata.ownerReferences).toMatchObject([{ name: 'second' }]);
  });

  test('deletes the deepest dependents first', async () => {
    plane.startControllers();
    const top = await createConfigMap('top');
    const middle = await createConfigMap('middle', referenceTo(top));
    const held = { ...web, ownerReferences: [referenceTo(middle)], finalizers: ['example.com/wait'] };
    await plane.client.create(ConfigMap, { metadata: held });
    await plane.client.delete(ConfigMap, { namespace: 'default', name: 'top' }, foreground);
    await aWhile();
    await expectConfigMaps('middle', 'top', 'web');
    const body = { metadata: { finalizers: null } };
    await plane.client.patch(ConfigMap, web, { type: 'merge', body });
    await expectConfigMaps();
  });
});

test('a cluster-scoped owner that is deleted with policy Orphan leaves its dependents in namespaces', async () => {
  const owner = await plane.client.create(ClusterRole, { metadata: { name: 'owner' } });
  const { metadata } = await createConfigMap('child', ownerReference(owner));
  await plane.client.delete(ClusterRole, owner.metadata, { propagationPolicy: 'Orphan' });
  plane.startControllers();
  await vi.waitFor(
    () => expect(plane.client.get(ClusterRole, owner.metadata)).rejects.toMatchObject({ reason: 'NotFound' }),
    patience,
  );
  expect((await plane.client.get(ConfigMap, metadata)).metadata.ownerReferences ?? []).toEqual([]);
});

describe('objects in an ownership cycle', () => {
  const names = ['first', 'second', 'third'];
  /** Creates ConfigMaps that are each owned by the previous one. The last owns the first. */
  async function createCircle(): Promise<void> {
    let owner: ConfigMap | undefined;
    for (const name of names) owner = await createConfigMap(name, ...(owner ? [referenceTo(owner)] : []));
    const body = { metadata: { ownerReferences: [referenceTo(owner!)] } };
    await plane.client.patch(ConfigMap, { namespace: 'default', name: 'first' }, { type: 'merge', body });
  }
  const deleteOne = (name: string, propagationPolicy: DeleteParameters['propagationPolicy']): Promise<void> =>
    plane.client.delete(ConfigMap, { namespace: 'default', name }, { propagationPolicy });

  test('stay as long as none is deleted', async () => {
    plane.startControllers();
    await createCircle();
    await aWhile();
    await expectConfigMaps(...names);
  });

  test.each(['Background', 'Foreground'] as const)(
    'are all deleted when one is deleted with policy %s',
    async (policy) => {
      plane.startControllers();
      await createCircle();
      await deleteOne('second', policy);
      await expectConfigMaps();
    },
  );

  test('do not deadlock when all are deleted in the foreground', async () => {
    await createCircle();
    for (const name of names) await deleteOne(name, 'Foreground');
    await expectConfigMaps(...names);
    plane.startControllers();
    await expectConfigMaps();
  });

  test('survive when one is deleted with policy Orphan', async () => {
    plane.startControllers();
    await createCircle();
    await deleteOne('first', 'Orphan');
    await expectConfigMaps('second', 'third');
  });
});

describe('a deleted job', () => {
  async function startJob(): Promise<void> {
    plane.startControllers();
    await plane.client.create(Job, {
      metadata: { ...web },
      spec: { type: 'Service', replicas: 2, template } as never,
    });
    await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(2), patience);
  }

  const deleteJob = (parameters: DeleteParameters = {}): Promise<void> =>
    plane.client.delete(Job, web, parameters);

  test('has its tasks deleted and gets no new ones', async () => {
    await startJob();
    await deleteJob();
    await vi.waitFor(async () => expect(await plane.taskNames()).toEqual([]), patience);
    await aWhile();
    expect(await plane.taskNames()).toEqual([]);
  });

  test('with policy Foreground remains until its last task has stopped', async () => {
    await startJob();
    await plane.report(['web-0-0'], 'Running');
    await deleteJob({ propagationPolicy: 'Foreground' });
    await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0']), patience);
    await aWhile();
    expect((await plane.client.get(Job, web)).metadata.deletionTimestamp).toBeDefined();
    await plane.end('web-0-0');
    await vi.waitFor(
      async () => expect(plane.client.get(Job, web)).rejects.toMatchObject({ reason: 'NotFound' }),
      patience,
    );
  });

  test('with policy Orphan leaves its tasks without an owner', async () => {
    await startJob();
    await deleteJob({ propagationPolicy: 'Orphan' });
    await vi.waitFor(
      async () => expect(plane.client.get(Job, web)).rejects.toMatchObject({ reason: 'NotFound' }),
      patience,
    );
    await aWhile();
    const tasks = await plane.tasks();
    expect(tasks.map(({ metadata }) => metadata.name)).toEqual(['web-0-0', 'web-1-0']);
    for (const { metadata } of tasks) expect(metadata.ownerReferences ?? []).toEqual([]);
  });
});

describe('a deleted namespace', () => {
  const problemsIn = ({ conditions = [] }: Namespace['status']): string[] =>
    conditions.filter(({ status }) => status === 'True').map(({ type, message }) => `${type}: ${message}`);
  const team = () => plane.client.get(Namespace, { name: 'team' }).catch(undefinedIfNotFound);
  const inTeam = { namespace: 'team', name: 'a' };

  /** Deletes a namespace with a job, a task that a finalizer holds, a NetworkPolicy and a ConfigMap. */
  async function deleteTeam(): Promise<void> {
    const { client } = plane;
    await client.create(Namespace, { metadata: { name: 'team' } });
    await client.create(Job, { metadata: inTeam, spec: { type: 'Service', template } as never });
    await client.create(Task, {
      metadata: { ...inTeam, finalizers: ['example.com/wait'] },
      ...template,
    } as never);
    await client.create(NetworkPolicy, { metadata: inTeam, spec: { podSelector: {} } } as never);
    await client.create(ConfigMap, { metadata: inTeam });
    await client.delete(Namespace, { name: 'team' });
  }

  /** Runs one pass of a new controller, whose deletions `intercept` sees first. */
  async function pass(intercept: (path: string) => void = () => {}): Promise<void> {
    const client = plane.controllersClient();
    const send = client.raw.bind(client);
    const raw: Client['raw'] = async (path, options) => {
      if (options?.method === 'DELETE') intercept(path);
      return send(path, options);
    };
    const namespace = await team();
    if (namespace)
      await reconcileNamespace(namespace, {
        client: Object.assign(client, { raw }),
        clock: new VirtualClock(),
      });
  }

  async function kindsLeft(): Promise<string[]> {
    const left = [Job, Task, NetworkPolicy, ConfigMap].map((resource) =>
      plane.client.get(resource as typeof ConfigMap, inTeam).catch(undefinedIfNotFound),
    );
    return (await Promise.all(left)).flatMap((object) => object?.kind ?? []);
  }

  const releaseTask = () =>
    plane.client.patch(Task, inTeam, { type: 'merge', body: { metadata: { finalizers: null } } });

  test('deletes nothing that a restore brings back during a pass', async () => {
    const { client } = plane;
    await client.create(Namespace, { metadata: { name: 'team' } });
    await client.create(Job, { metadata: inTeam, spec: { type: 'Service', template } as never });
    await client.create(ConfigMap, { metadata: inTeam });
    // These are the pass's own reads from before the restore, when the namespace was terminating.
    const { metadata, ...rest } = (await team())!;
    const deletionTimestamp = '2030-01-01T00:00:00Z';
    const stale = {
      ...rest,
      metadata: { ...metadata, deletionTimestamp, finalizers: [namespaceFinalizer], resourceVersion: '1' },
      status: { phase: 'Terminating' as const },
    };
    const controllers = Object.assign(plane.controllersClient(), { get: async () => stale });
    await reconcileNamespace(stale, { client: controllers, clock: new VirtualClock() });
    expect(await kindsLeft()).toEqual(expect.arrayContaining(['Job', 'ConfigMap']));
  });

  test('keeps everything but its workloads until its pods are gone, even if the controller dies at each write', async () => {
    await deleteTeam();
    const passUntilSecondDeletion = async (): Promise<void> => {
      let deletions = 0;
      await pass(() => {
        if (++deletions > 1) throw new Error('killed');
      }).catch((error: Error) => expect(error.message).toBe('killed'));
    };
    for (let round = 0; round < 4; round++) await passUntilSecondDeletion();
    expect(await kindsLeft()).toEqual(['Task', 'NetworkPolicy', 'ConfigMap']);
    const { status } = (await team())!;
    expect(status.conditions).toHaveLength(5);
    expect(problemsIn(status)).toEqual([
      'NamespaceContentRemaining: Some resources are remaining: pods',
      'NamespaceFinalizersRemaining: Some content in the namespace has finalizers remaining: example.com/wait',
    ]);
    await releaseTask();
    for (let round = 0; round < 6; round++) await passUntilSecondDeletion();
    expect([await team(), await kindsLeft()]).toEqual([undefined, []]);
  });

  test('reports a kind whose deletion fails, and deletes the others unless that kind is Pod', async () => {
    await deleteTeam();
    const refuse = (plural: string) => (path: string) => {
      if (path.includes(`/${plural}?`)) throw new ApiError('Forbidden', 'a webhook says no');
    };
    await pass(refuse('tasks'));
    expect(await kindsLeft()).toEqual(['Task', 'NetworkPolicy', 'ConfigMap']);
    await releaseTask();
    for (let round = 0; round < 3; round++) await pass(refuse('networkpolicies'));
    expect(await kindsLeft()).toEqual(['NetworkPolicy']);
    expect(problemsIn((await team())!.status)[0]).toBe(
      'NamespaceDeletionContentFailure: Failed to delete all resource types: networkpolicies.networking.k8s.io: a webhook says no',
    );
  });

  test('is emptied, including jobs and tasks, before it is removed', async () => {
    plane.startControllers();
    await plane.client.create(Namespace, { metadata: { name: 'team' } });
    const metadata = { namespace: 'team', name: 'web' };
    await plane.client.create(Job, { metadata, spec: { type: 'Service', replicas: 2, template } as never });
    await plane.client.create(ConfigMap, { metadata: { namespace: 'team', name: 'settings' } });
    await vi.waitFor(async () => expect(await plane.taskNames('team')).toHaveLength(2), patience);
    await plane.client.delete(Namespace, { name: 'team' });
    await vi.waitFor(
      async () =>
        expect(plane.client.get(Namespace, { name: 'team' })).rejects.toMatchObject({ reason: 'NotFound' }),
      patience,
    );
    expect(await plane.taskNames('team')).toEqual([]);
  });

  test('is not emptied if a restore has cancelled the deletion that the cache still shows', async () => {
    const { client } = plane;
    await createConfigMap('settings');
    const live = await client.get(Namespace, { name: 'default' });
    const metadata = {
      ...live.metadata,
      deletionTimestamp: '2030-01-01T00:00:00Z',
      finalizers: [namespaceFinalizer],
    };
    const cached: Namespace = { ...live, metadata, status: { phase: 'Terminating' } };
    await reconcileNamespace(cached, { client, clock: new VirtualClock() });
    await expectConfigMaps('settings');
  });

  test('waits for finalizers and reports what remains', async () => {
    plane.startControllers();
    await plane.client.create(Namespace, { metadata: { name: 'team' } });
    const held = { namespace: 'team', name: 'held', finalizers: ['example.com/wait'] };
    await plane.client.create(ConfigMap, { metadata: held });
    // These fill the first page, so that the controller must read a later one to find the last finalizer.
    const fillers = Array.from({ length: 6 }, (_, index) => ({
      ...held,
      name: `a${index}`,
      finalizers: ['example.com/a'],
    }));
    for (const metadata of fillers) await plane.client.create(ConfigMap, { metadata });
    await plane.client.delete(Namespace, { name: 'team' });
    await vi.waitFor(async () => {
      const { status } = await plane.client.get(Namespace, { name: 'team' });
      expect(problemsIn(status)).toEqual([
        'NamespaceContentRemaining: Some resources are remaining: configmaps',
        'NamespaceFinalizersRemaining: Some content in the namespace has finalizers remaining: example.com/a, example.com/wait',
      ]);
    }, patience);
    const body = { metadata: { finalizers: null } };
    for (const { name } of [held, ...fillers])
      await plane.client.patch(ConfigMap, { namespace: 'team', name }, { type: 'merge', body });
    await vi.waitFor(
      async () =>
        expect(plane.client.get(Namespace, { name: 'team' })).rejects.toMatchObject({ reason: 'NotFound' }),
      patience,
    );
  });
});
