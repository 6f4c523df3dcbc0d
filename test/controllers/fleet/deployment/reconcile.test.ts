// @module-tag ci
import { afterEach, beforeEach, expect, it } from 'vitest';
import { healthOf } from '../../../../api/kinds/health/health.ts';
import {
  Deployment,
  FleetDeployment,
  LimitRange,
  MemberCluster,
  Namespace,
  Node,
  Pod,
  PriorityClass,
  RuntimeClass,
  Service,
} from '../../../../api/kinds/resources.ts';
import { resizeAnnotation } from '../../../../api/kinds/workloads/deployment-annotations.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import { fleetProgress } from '../../../../operations/progress/workload-progress.ts';
import { clientWith, key, SpreadFleet, selector, templateOf, webDraft } from './spread-fleet.ts';

let fleet: SpreadFleet;
beforeEach(async () => {
  fleet = await SpreadFleet.start();
});
afterEach(() => fleet.stop());

const create = (spec: object = {}) =>
  fleet.hub.client.create(FleetDeployment, webDraft({ failoverSeconds: 20, failbackSeconds: 20, ...spec }));
const read = () => fleet.hub.client.get(FleetDeployment, key);
const progress = async () => fleetProgress(await read()).state;

async function health(): Promise<string> {
  const { state, reason, message } = healthOf(await read())!;
  return `${state} ${reason}: ${message}`;
}

async function after(seconds: number): Promise<string> {
  await fleet.pass(seconds);
  return fleet.running();
}

async function deploy(spec: object = {}): Promise<void> {
  await create(spec);
  expect(await after(3)).toBe('6×v1 3×v1 3×v1');
}

it('updates a region only after the earlier ones have been healthy for the pause', async () => {
  await deploy({ regionPauseSeconds: 20 });
  const portIn = async (name: string) => (await fleet.member(name).get(Service, key)).spec.ports?.[0]?.port;
  await fleet.change({ template: templateOf('v2'), service: { ports: [{ port: 81 }] } });
  expect(await after(5)).toBe('6×v2 3×v1 3×v1');
  expect([await portIn('eu'), await portIn('us'), await progress()]).toEqual([81, 80, 'underway']);
  expect(await health()).toMatch(/Pausing: region eu is up to date/);
  fleet.stalled.add('eu');
  await fleet.pass(10);
  fleet.stalled.clear();
  expect(await after(15)).toBe('6×v2 3×v1 3×v1');
  expect(await after(15)).toBe('6×v2 3×v2 3×v1');
  expect(await after(20)).toBe('6×v2 3×v2 3×v2');
  expect(await progress()).toBe('done');
});

it('stops at a failed region, and scales the others with the old template', async () => {
  await deploy();
  await fleet.change({ template: templateOf('broken'), replicas: 16 });
  expect(await after(5)).toBe('8×broken 4×v1 4×v1');
  expect(await health()).toMatch(/^Degraded RolloutFailed: cluster eu: no progress/);
  expect(await progress()).toBe('stuck');
  fleet.down.set('eu', 'ServiceUnavailable');
  expect(await after(30)).toBe('8×broken 8×v1 8×v1');
  expect(await health()).toMatch(/ClusterLost: cluster eu: was lost after the rollout reached it/);
  fleet.down.clear();
  await fleet.change({ template: templateOf('v1'), regionPauseSeconds: 3600 });
  expect(await after(30)).toBe('8×v1 4×v1 4×v1');
  expect(await progress()).toBe('done');
});

it('stops if a cluster is lost before the hub has seen the new template there', async () => {
  await deploy({ service: undefined });
  fleet.afterWrite = (cluster) => cluster === 'eu' && fleet.down.set('eu', 'ServiceUnavailable');
  await fleet.change({ template: templateOf('v2') });
  expect(await after(30)).toBe('6×v2 6×v1 6×v1');
});

it('waits only briefly for a member after a restart, then reports it and serves the others', async () => {
  await deploy();
  fleet.overloaded.add('eu');
  await fleet.restartHub();
  await fleet.pass(5);
  expect(await health()).toMatch(/^Healthy/);
  await fleet.change({ replicas: 16 });
  expect(await after(10)).toBe('6×v1 4×v1 4×v1');
  expect(await health()).toMatch(/^Degraded ClusterUnreachable: cluster eu: .*still connecting/);
  fleet.overloaded.clear();
  expect(await after(55)).toMatch(/^8×v1/);
});

it('fails over after the timeout, releases meanwhile, and fails back without losing capacity', async () => {
  await deploy();
  fleet.down.set('eu', 'Unauthorized');
  expect(await after(15)).toBe('6×v1 3×v1 3×v1');
  expect(await after(15)).toBe('6×v1 6×v1 6×v1');
  expect(await health()).toMatch(/^Degraded FailedOver: cluster eu: .*CredentialsRejected/);
  await fleet.change({ template: templateOf('v2') });
  expect(await after(5)).toBe('6×v1 6×v2 6×v2');
  fleet.down.clear();
  expect(await after(10)).toBe('6×v2 6×v2 6×v2');
  fleet.stalled.add('eu');
  expect(await after(30)).toBe('6×v2 6×v2 6×v2');
  fleet.stalled.clear();
  expect(await after(10)).toBe('6×v2 3×v2 3×v2');
  expect(await health()).toMatch(/^Healthy/);

  await fleet.member('us').delete(Node, { name: 'sim-1' });
  fleet.stalled.add('us');
  expect(await after(35)).toBe('8×v2 3×v2 4×v2');
  expect(await health()).toMatch(/cluster us: .*NoReadyNodes/);
});

it('moves nothing when the hub loses all members and they return one by one', async () => {
  await deploy();
  for (const name of ['eu', 'us', 'asia']) fleet.down.set(name, 'ServiceUnavailable');
  await fleet.pass(40);
  expect(await health()).toMatch(/^Degraded ClusterUnreachable/);
  fleet.down.delete('us');
  expect(await after(10)).toBe('6×v1 3×v1 3×v1');
  fleet.down.clear();
  expect(await after(10)).toBe('6×v1 3×v1 3×v1');
});

it('leaves a cluster only after its pods are replaced, and waits for unreachable members on deletion', async () => {
  await deploy({ failoverSeconds: 600 });
  fleet.stalled.add('us');
  await fleet.change({ clusters: [{ name: 'eu' }, { name: 'us' }] });
  expect(await after(5)).toBe('6×v1 6×v1 3×v1');
  fleet.stalled.clear();
  expect(await after(10)).toBe('6×v1 6×v1 -');
  fleet.down.set('eu', 'ServiceUnavailable').set('us', 'ServiceUnavailable');
  await fleet.hub.client.delete(FleetDeployment, key);
  await fleet.pass(10);
  expect(await health()).toMatch(/cluster eu: cannot delete the objects there .*Unreachable/);
  fleet.down.delete('eu');
  await fleet.hub.client.delete(MemberCluster, { name: 'us' });
  expect(await after(10)).toBe('- 6×v1 -');
  await expect(read()).rejects.toThrow('not found');
});

it('never changes the objects of others, and orphans its own on request', async () => {
  await fleet
    .member('us')
    .create(Deployment, { metadata: key, spec: { selector, template: templateOf('theirs') } });
  const service = await fleet
    .member('asia')
    .create(Service, { metadata: key, spec: { ports: [{ port: 1 }] } });
  await create();
  expect(await after(3)).toBe('12×v1 1×theirs -');
  expect(await health()).toMatch(/cluster us: Deployment "web" already exists.*cluster asia: Service "web"/);
  await fleet.hub.client.delete(FleetDeployment, key);
  expect(await after(3)).toBe('- 1×theirs -');
  expect(await fleet.member('asia').get(Service, key)).toEqual(service);
  await create();
  await fleet.pass(3);
  await fleet.hub.client.delete(FleetDeployment, key, { propagationPolicy: 'Orphan' });
  expect(await after(3)).toBe('12×v1 1×theirs -');
});

it('reaches the same results if it is killed after every write', async () => {
  fleet.isCrashing = true;
  await create();
  expect(await after(20)).toBe('6×v1 3×v1 3×v1');
  await fleet.change({ template: templateOf('broken') });
  expect(await after(10)).toBe('6×broken 3×v1 3×v1');
  await fleet.change({ template: templateOf('v2') });
  expect(await after(20)).toBe('6×v2 3×v2 3×v2');
  await fleet.hub.client.delete(FleetDeployment, key);
  expect(await after(15)).toBe('- - -');
  await expect(fleet.member('asia').get(Service, key)).rejects.toThrow('not found');
  await expect(read()).rejects.toThrow('not found');
});

it("applies the hub's admission to the pods, and keeps scaling while it refuses them", async () => {
  const limits = [{ type: 'Container' as const, max: { cpu: '1' } }];
  await fleet.hub.client.create(LimitRange, { metadata: key, spec: { limits } });
  await fleet.hub.client.create(RuntimeClass, { metadata: { name: 'sandbox' }, handler: 'kata' });
  const labels = { 'gantry.dev/runtime-class': 'sandbox', 'gantry.dev/host-network': 'forbid' };
  await fleet.hub.client.patch(
    Namespace,
    { name: 'default' },
    { type: 'merge', body: { metadata: { labels } } },
  );
  await deploy();
  const { spec } = await fleet.member('eu').get(Deployment, key);
  expect(spec.template.spec).toMatchObject({ runtimeClassName: 'sandbox', hostNetwork: false });
  expect(spec.template.spec.containers[0]?.resources.limits).toEqual({ cpu: '1' });
  const containers = [{ name: 'web', image: 'big', resources: { limits: { cpu: '2' } } }];
  await fleet.change({ template: { spec: { containers } }, replicas: 4 });
  expect(await after(3)).toBe('2×v1 1×v1 1×v1');
  expect(await health()).toMatch(/RolloutFailed: cluster eu: the hub refuses the template: .*cpu/);
});

it('gives neither a user nor a namespace more than it has at the hub', async () => {
  const { client } = fleet.hub;
  const labels = { 'pod-security.kubernetes.io/enforce': 'baseline' };
  await client.create(Namespace, { metadata: { name: 'other', labels } });
  await client.create(PriorityClass, { metadata: { name: 'urgent' }, value: 1_000_000 });
  const user = await clientWith(fleet.hub, 'kim', [
    { verbs: ['create'], apiGroups: ['*'], resources: ['fleetdeployments', 'deployments'] },
  ]);
  await fleet.pass(1);
  const metadata = { ...key, namespace: 'other' };
  const submit = (spec: object) =>
    user.create(FleetDeployment, { ...webDraft({ service: undefined, ...spec }), metadata });
  await expect(submit({ service: { ports: [{ port: 80 }] } })).rejects.toThrow('cannot create services');
  await expect(
    submit({ template: templateOf('v1', { volumes: [{ name: 'host', hostPath: { path: '/' } }] }) }),
  ).rejects.toThrow('violates');
  await expect(submit({ template: templateOf('v1', { priorityClassName: 'urgent' }) })).rejects.toThrow(
    'may not use',
  );
  await expect(submit({ clusters: [{ name: 'a' }, { name: 'a' }] })).rejects.toThrow('spec.clusters[1].name');
  await expect(submit({ service: {} })).rejects.toThrow('spec.service.ports');
  await submit({});
  await fleet.pass(3);
  expect(healthOf(await client.get(FleetDeployment, metadata))?.message).toMatch(
    'not found for namespace "other"',
  );
  expect((await fleet.member('eu').list(Deployment)).items).toEqual([]);
});

it("lets the hub's controllers create the members' objects only as dry runs", async () => {
  const client = fleet.hub.clientAs({ name: 'system:gantry-controllers', groups: ['system:authenticated'] });
  for (const resource of [Pod, Service, Deployment])
    await expect(client.create<KubeObject>(resource, { metadata: key })).rejects.toThrow(
      'cannot create resource',
    );
});

it('warns of annotations that only a Deployment honours', async () => {
  const warnings: string[] = [];
  const metadata = { ...key, annotations: { [resizeAnnotation]: 'InPlace' } };
  await fleet.hub.client
    .withWarningHandler((text) => warnings.push(text))
    .create(FleetDeployment, { ...webDraft(), metadata });
  expect(warnings.join()).toContain('applies only to Deployments');
});
