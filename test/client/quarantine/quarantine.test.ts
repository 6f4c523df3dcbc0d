/** What happens once an object has been blamed. test/cluster/hung-components.test.ts tests the blaming. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Event, Lease, Namespace, RoleBinding } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { controller } from '../../../client/controller.ts';
import { Informer } from '../../../client/informer.ts';
import { Quarantine } from '../../../client/quarantine/quarantine.ts';
import { quarantineScope } from '../../../client/quarantine/records.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { controlPlaneHealth } from '../../../cluster/control-plane-status.ts';
import { onClock, type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import type { Failure, TracedWork } from '../../../lib/heartbeat.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { diagnose } from '../../../operations/why/diagnose.ts';

const groups = ['system:authenticated'];
let cluster: TestCluster;
let alice: Client;
let stops: (() => Promise<void>)[];
/** The calls of the controllers that fail as they would with an unreachable webhook, such as `create Lease`. */
let failing: string | undefined;

beforeEach(async () => {
  cluster = await testCluster();
  stops = [];
  failing = undefined;
  alice = cluster.clientAs({ name: 'alice', groups });
  for (const name of ['a', 'b']) await cluster.client.create(Namespace, { metadata: { name } });
  await cluster.client.create(RoleBinding, {
    metadata: { namespace: 'a', name: 'alice' },
    subjects: [{ kind: 'User', name: 'alice' }],
    roleRef: { kind: 'ClusterRole', name: 'admin' },
  });
  for (const key of ['a/one', 'a/two', 'a/three', 'a/four', 'b/one'])
    await cluster.client.create(ConfigMap, { metadata: at(key) });
});

afterEach(async () => {
  for (const stop of stops) await onClock(cluster.clock, stop());
  await cluster.stop();
});

function at(key: string): { namespace: string; name: string } {
  const [namespace = '', name = ''] = key.split('/');
  return { namespace, name };
}

interface Process {
  /** What the controllers `first` and `second` have reconciled, such as `first a/one`. */
  reconciled: string[];
  /** The work that the process has done, by ID. */
  traced: Map<string, TracedWork>;
  guard: Quarantine;
  settle: () => Promise<void>;
}

/** Starts the controllers, after an earlier process has hung on each of the `culprits`. */
async function start(...culprits: TracedWork[]): Promise<Process> {
  const { clock } = cluster;
  const [reconciled, traced] = [[] as string[], new Map<string, TracedWork>()];
  const tracer = {
    run: <R>(describe: () => TracedWork, body: () => R): R => {
      traced.set(describe().id, describe());
      return body();
    },
    onCulprit: (listener: (failure: Required<Failure>) => void): void => {
      for (const culprit of culprits) listener({ cause: 'hang', culprit });
    },
  };
  const client = interceptClient(cluster.clientAs({ name: 'system:gantry-controllers', groups }), {
    call: (call, proceed) =>
      `${call.verb} ${call.resource?.kind}` === failing
        ? Promise.reject(new ApiError('InternalError', 'failed calling webhook'))
        : proceed(),
  });
  const common = { client, clock, logger };
  const guard = new Quarantine({ ...common, component: 'controllers', tracer });
  const runtime = new ControllerRuntime({ ...common, component: 'controllers', guard });
  for (const name of ['first', 'second'])
    runtime.add(
      controller(ConfigMap)
        .options({ name })
        .reconcile(async (object) => void reconciled.push(`${name} ${keyOf(object)}`)),
    );
  await onClock(
    clock,
    guard.start().then(() => runtime.start()),
  );
  stops.push(
    () => runtime.stop(),
    () => guard.stop(),
  );
  const settle = async (): Promise<void> => {
    const untilMs = clock.now() + 2000;
    await cluster.until(() => runtime.idle && clock.now() >= untilMs);
  };
  await settle();
  return { reconciled, traced, guard, settle };
}

async function workOn(keys: string[], worker = 'first controller'): Promise<TracedWork[]> {
  const { traced } = await start();
  return keys.map((key) => traced.get(`${worker}/v1/configmaps/${key}`)!);
}

async function status(): Promise<string[]> {
  const { rows } = await controlPlaneHealth(cluster.client, cluster.clock.now());
  return rows.filter(({ part }) => part === 'quarantine').map(({ message }) => message);
}

async function why(name: string): Promise<string | undefined> {
  const request = { client: alice, clock: cluster.clock, namespace: 'a' };
  return (await diagnose({ kind: ConfigMap.kind, name, text: name }, request)).cause;
}

const edit = (key: string) =>
  alice.patch(ConfigMap, at(key), { type: 'merge', body: { data: { fixed: 'yes' } } });
const leases = async (): Promise<Lease[]> => (await cluster.client.list(Lease, quarantineScope)).items;
const skippedBy = ({ reconciled }: Process, name: string): string[] =>
  ['a/one', 'a/two', 'a/three', 'a/four', 'b/one'].filter((key) => !reconciled.includes(`${name} ${key}`));

test('the next process and other leaders skip the object, but only in the controller that failed', async () => {
  const next = await start(...(await workOn(['a/one'])));
  for (const process of [next, await start()])
    expect([skippedBy(process, 'first'), skippedBy(process, 'second')]).toEqual([['a/one'], []]);
});

test('status, an event and why name the object and its release, until its owner edits it', async () => {
  const next = await start(...(await workOn(['a/one'])));
  const [message] = await status();
  expect(message).toMatch(
    /^ConfigMap a\/one made controllers hang at \S+, so it is skipped by the first controller\. Edit or delete it .* 'gantry delete lease gantry-quarantine-\w+ -n kube-system'$/,
  );
  expect((await alice.list(Event, { namespace: 'a' })).items).toMatchObject([
    { reason: 'Quarantined', message },
  ]);
  expect([await why('one'), await why('two')]).toEqual([message, undefined]);
  await edit('a/one');
  await next.settle();
  expect([skippedBy(next, 'first'), await status(), await why('one')]).toEqual([[], [], undefined]);
});

test('deleting an object releases its name', async () => {
  const next = await start(...(await workOn(['a/one'])));
  await alice.delete(ConfigMap, at('a/one'));
  expect(await status()).toEqual([]);
  await alice.create(ConfigMap, { metadata: at('a/one') });
  await next.settle();
  expect(skippedBy(next, 'first')).toEqual([]);
});

test('only an administrator can delete a record, which releases the object unchanged', async () => {
  const next = await start(...(await workOn(['a/one'])));
  const [lease] = await leases();
  await expect(alice.delete(Lease, lease!.metadata)).rejects.toMatchObject({ reason: 'Forbidden' });
  await cluster.client.delete(Lease, lease!.metadata);
  await next.settle();
  expect(skippedBy(next, 'first')).toEqual([]);
});

test("a tenant's copy of a record has no effect", async () => {
  await start(...(await workOn(['b/one'])));
  const { namespace, name, labels, annotations } = (await leases())[0]!.metadata;
  await cluster.client.delete(Lease, { namespace: namespace!, name });
  const copy = (to: string) =>
    alice.create(Lease, { metadata: { namespace: to, name, labels: labels!, annotations: annotations! } });
  await expect(copy('kube-system')).rejects.toMatchObject({ reason: 'Forbidden' });
  await copy('a');
  expect([skippedBy(await start(), 'first'), await status()]).toEqual([[], []]);
});

test('three failures hold their namespace for an hour, even if the objects were edited', async () => {
  const culprits = await workOn(['a/one', 'a/two', 'a/three']);
  const next = await start(...culprits);
  await edit('a/one');
  await next.settle();
  expect(skippedBy(next, 'first')).toEqual(['a/one', 'a/two', 'a/three', 'a/four']);
  expect((await status()).at(-1)).toContain(
    "'gantry delete leases -n kube-system -l gantry.dev/quarantine=a'",
  );
  await cluster.until(async () => (await leases()).length === 2, { limitMs: 3700_000, stepMs: 10_000 });
  await next.settle();
  expect(skippedBy(next, 'first')).toEqual(['a/two', 'a/three']);
  expect(await why('two')).toContain('ConfigMap a/two made controllers hang');
});

test('an object that made the watch handlers fail is withheld from them until it is released', async () => {
  const next = await start(...(await workOn(['a/one', 'a/two'], 'watch handlers')));
  expect(skippedBy(next, 'second')).toEqual(['a/one', 'a/two']);
  await edit('a/one');
  await next.settle();
  expect(skippedBy(next, 'second')).toEqual(['a/two']);
  for (const { metadata } of await leases()) await cluster.client.delete(Lease, metadata);
  await next.settle();
  expect(skippedBy(next, 'second')).toEqual([]);
});

/** Starts an informer of the namespace `a` without handlers, and then has another process blame `a/one`. */
async function cachedBeforeBlame(): Promise<Process & { informer: Informer<ConfigMap> }> {
  const standby = await start();
  const { client, clock } = cluster;
  const options = { client, clock, logger, resource: ConfigMap, scope: { namespace: 'a' } };
  const informer = new Informer({ ...options, guard: standby.guard });
  stops.push(() => informer.stop());
  await onClock(clock, informer.start().whenSynced());
  await start(standby.traced.get('watch handlers/v1/configmaps/a/one')!);
  return { ...standby, informer };
}

test('a standby that cached an object before it was blamed withholds it from new handlers', async () => {
  const { informer, settle } = await cachedBeforeBlame();
  const changes: string[] = [];
  informer.onChange(({ type, object }) => void changes.push(`${type} ${keyOf(object)}`));
  expect(changes.splice(0).sort()).toEqual(['added a/four', 'added a/three', 'added a/two']);
  for (const { metadata } of await leases()) await cluster.client.delete(Lease, metadata);
  await settle();
  expect(changes).toEqual(['added a/one']);
});

test('the deletion of a withheld object carries the version that the handlers saw last', async () => {
  const { client, clock } = cluster;
  const informer = new Informer({
    client,
    clock,
    logger,
    resource: ConfigMap,
    guard: { holds: ({ object }) => (object as ConfigMap).data !== undefined, run: (_work, body) => body() },
  });
  stops.push(() => informer.stop());
  await onClock(clock, informer.start().whenSynced());
  const deleted: ConfigMap[] = [];
  informer.onChange(({ type, object }) => void (type === 'deleted' && deleted.push(object)));
  await edit('a/one');
  await alice.delete(ConfigMap, at('a/one'));
  await cluster.until(() => deleted.length > 0);
  expect(deleted.map(({ data }) => data)).toEqual([undefined]);
});

test.each([
  ['create Lease', ['a/one']],
  ['get ConfigMap', []],
])('the controllers start although each attempt to %s for the record fails', async (call, skipped) => {
  const culprits = await workOn(['a/one']);
  failing = call;
  expect(skippedBy(await start(...culprits), 'first')).toEqual(skipped);
});

test('a process that may not read the records starts without them', async () => {
  const guard = new Quarantine({
    client: alice,
    component: 'own',
    tracer: undefined,
    clock: cluster.clock,
    logger,
  });
  stops.push(() => guard.stop());
  await expect(onClock(cluster.clock, guard.start())).resolves.toBeUndefined();
});
