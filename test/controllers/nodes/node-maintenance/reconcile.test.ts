// @module-tag ci
/** Tests node maintenance and health checks against the real API server and scheduler, on a virtual clock. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  controlPlanePath,
  serverPath,
  storeRecord,
} from '../../../../api/kinds/control-plane/control-plane.ts';
import { leavingAnnotation } from '../../../../api/kinds/nodes/cordon-owner.ts';
import { poolLabel } from '../../../../api/kinds/nodes/node-labels.ts';
import {
  ClusterRole,
  ClusterRoleBinding,
  ConfigMap,
  Node,
  NodeHealthCheck,
  NodeMaintenance,
  NodePool,
  RoleBinding,
  Task,
} from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import { FaultyClient } from '../../../../client/testing/faulty-client.ts';
import { rebootNotRequired } from '../../../../controllers/nodes/node-maintenance/host-tasks.ts';
import { quorumProblem } from '../../../../controllers/nodes/node-maintenance/quorum.ts';
import { type CommandLine, commandLine } from '../../../cli/command-line.ts';
import { Fleet, ready } from './fleet.ts';

const nodes = ['n1', 'n2', 'n3'];
const command = ['true'];
const reboot = { policy: 'Always', command, timeout: '20s' } as const;
const key = { name: 'patch' };
const updates = nodes.map((node) => `update ${node}`);
const allSteps = nodes.flatMap((node) => [`update ${node}`, `reboot ${node}`, `check ${node}`]);
const on = (node: string) => ({ 'kubernetes.io/hostname': node });

let line: CommandLine;
let fleet: Fleet;

beforeEach(async () => {
  line = await commandLine();
  fleet = new Fleet(line.cluster);
  for (const name of nodes) await fleet.addNode(name);
  await fleet.restartControllers();
});
afterEach(async () => {
  await fleet.stop();
  await line.stop();
});

const change = (spec: object) => fleet.client.patch(NodeMaintenance, key, { type: 'merge', body: { spec } });

/** Waits for the reason, and returns its message and the most nodes that were cordoned meanwhile. */
async function reach(reason: string, name = 'patch'): Promise<{ message: string | undefined; most: number }> {
  let most = 0;
  const { message } = await fleet.until(async () => {
    most = Math.max(most, (await fleet.cordoned()).length);
    const { metadata, status } = await fleet.client.get(NodeMaintenance, { name });
    return status.conditions?.find(
      (one) => one.reason === reason && one.observedGeneration === metadata.generation,
    );
  });
  return { message, most };
}

async function pass(ms: number): Promise<void> {
  const endMs = line.cluster.clock.now() + ms;
  await fleet.until(() => line.cluster.clock.now() >= endMs);
}

describe('a maintenance', () => {
  test('updates nodes in turn without a gap in a service, and again in the next round', async () => {
    await fleet.addService('web', { job: { update: { maxSurge: 1 } } });
    const serving: number[] = [];
    fleet.tasks.onChange(() => serving.push(fleet.serving('web')));
    await fleet.maintain({ reboot, check: { command } });
    expect((await reach('Complete')).most).toBe(1);
    expect(fleet.commands).toEqual(allSteps);
    expect(await fleet.cordoned()).toEqual([]);
    expect((await line.gantry('get nodemaintenances')).out).toMatch(/patch +1 +3\/3 +<none> +Complete/);
    await change({ round: 2 });
    await reach('Complete');
    expect(fleet.commands).toEqual([...allSteps, ...allSteps]);
    expect(Math.min(...serving)).toBe(1);
    expect(fleet.tasks.cache.list('kube-system')).toHaveLength(3);
    await expect(change({ round: 1 })).rejects.toThrow('must not decrease');
  });

  test('runs each command once although the controller is killed after every write', async () => {
    let faulty: FaultyClient | undefined;
    let starts = 0;
    await fleet.maintain({ reboot, check: { command }, concurrency: 2 });
    await fleet.until(async () => {
      if (faulty?.crashed !== false)
        await fleet.restartControllers((client) => {
          starts++;
          faulty = new FaultyClient(client).inject({ fault: 'crashAfter', verb: 'transact' });
          return faulty.client;
        });
      return (await fleet.client.get(NodeMaintenance, key)).status.phase === 'Complete';
    });
    expect(starts).toBeGreaterThan(10);
    expect(fleet.commands.toSorted()).toEqual(allSteps.toSorted());
    expect(await fleet.cordoned()).toEqual([]);
  });

  test.each([
    ['update', 'UpdateFailed'],
    ['reboot', 'RebootFailed'],
    ['check', 'CheckFailed'],
  ])('stops at a failed %s, and a retry repeats only that step', async (step, reason) => {
    fleet.outcomes.set(`${step} n1`, { exitCode: 3, message: 'disk full' });
    await fleet.maintain({ reboot, check: { command } });
    await reach(reason);
    await change({ concurrency: 3 });
    await pass(10_000);
    expect(await fleet.cordoned()).toEqual(['n1']);
    expect((await line.gantry('why nodemaintenance/patch')).out).toContain('exited with code 3: disk full');
    fleet.outcomes.clear();
    await change({ retry: 1 });
    await reach('Complete');
    expect(fleet.commands.toSorted()).toEqual([...allSteps, `${step} n1`].sort());
  });

  test('reports a node that does not return, and does not reboot it again once it is back', async () => {
    fleet.outcomes.set('reboot n1', 'lost').set('reboot n2', { exitCode: 0, message: rebootNotRequired });
    await fleet.maintain({ reboot: { ...reboot, policy: 'IfRequired' }, check: { command } });
    expect((await reach('NodeNotReturned')).message).toContain('has not returned from its reboot');
    await fleet.setNode('n1', { ...ready(), nodeInfo: { bootID: 'second' } });
    await change({ retry: 1 });
    await reach('Complete');
    expect(fleet.commands).toEqual(allSteps);
  });

  test.each([
    ['TaskDeleted', () => fleet.client.delete(Task, fleet.tasks.cache.list()[0]!.metadata)],
    ['NodeDeleted', () => fleet.client.delete(Node, { name: 'n1' })],
    ['Uncordoned', () => line.gantry('uncordon n1')],
  ])('stops before the reboot with the reason %s', async (reason, interfere) => {
    await fleet.maintain({ reboot });
    await fleet.until(() => fleet.commands.length > 0);
    await interfere();
    await reach(reason);
    expect(fleet.commands).toEqual(['update n1']);
  });

  test('finishes an update but cancels a drain when the window closes', async () => {
    await line.gantry('cordon n1 n3');
    await fleet.addService('web', { job: { update: { maxSurge: 1 } } });
    await line.gantry('uncordon n1 n3');
    fleet.startupMs = 60_000;
    fleet.commandMs = () => 30_000;
    await fleet.maintain({
      concurrency: 2,
      window: { schedule: '0,2 9 * * *', timeZone: 'Asia/Tokyo', duration: '20s' },
    });
    expect((await reach('WindowClosed')).message).toMatch(
      /closed until \S+T00:02:00Z; still finishing: node n1/,
    );
    expect(await fleet.cordoned()).toEqual(['n1']);
    await pass(60_000);
    expect([fleet.commands, await fleet.cordoned()]).toEqual([['update n1'], []]);
    fleet.startupMs = 1000;
    await reach('Complete');
  });

  test("keeps an operator's cordons from before and during the round", async () => {
    await line.gantry('cordon n2');
    await fleet.maintain();
    await fleet.until(() => fleet.commands.length > 0);
    await line.gantry('cordon n1');
    await reach('Complete');
    expect([fleet.commands, await fleet.cordoned()]).toEqual([updates, ['n1', 'n2']]);
  });

  test.each(['Background', 'Foreground'] as const)(
    'finishes its node before a %s deletion',
    async (propagationPolicy) => {
      await fleet.restartControllers(undefined, ['garbage-collector']);
      await fleet.maintain({ reboot });
      await fleet.until(() => fleet.commands.length > 0);
      await fleet.client.delete(NodeMaintenance, key, { propagationPolicy });
      await fleet.until(async () => (await fleet.client.list(NodeMaintenance)).items.length === 0);
      expect([fleet.commands, await fleet.cordoned()]).toEqual([['update n1', 'reboot n1'], []]);
    },
  );

  test.each([
    ['is deleted', () => fleet.client.delete(NodeMaintenance, key)],
    ['skips it', () => change({ nodeSelector: { matchLabels: on('n2') }, retry: 1 })],
  ])("leaves a failed node's cordon to the operator if it %s", async (_, abandon) => {
    fleet.outcomes.set('update n1', { exitCode: 3, message: 'disk full' });
    await fleet.maintain();
    await reach('UpdateFailed');
    await abandon();
    await pass(2000);
    expect((await line.gantry('why node/n1')).out).toContain('gantry uncordon n1');
  });

  test('keeps its node from being removed by a node pool, and skips a node that is being removed', async () => {
    for (const name of ['p1', 'p2']) await fleet.addNode(name, { [poolLabel]: 'spare' });
    const body = {
      metadata: { annotations: { [leavingAnnotation]: 'spare' } },
      spec: { unschedulable: true },
    };
    await fleet.client.patch(Node, { name: 'p2' }, { type: 'merge', body });
    fleet.commandMs = () => 60_000;
    await fleet.maintain({ concurrency: 2, nodeSelector: { matchLabels: { [poolLabel]: 'spare' } } });
    const template = { cpu: '4', memory: '8Gi' };
    const { metadata } = await fleet.client.create(NodePool, {
      metadata: { name: 'spare' },
      spec: { max: 2, idleAfter: '20s', template, provision: { command }, release: { command } },
    });
    const leaving = async () => (await fleet.client.get(NodePool, metadata)).status.leaving;
    await pass(55_000);
    expect([fleet.commands, await leaving()]).toEqual([['update p1'], ['p2']]);
    expect((await reach('Blocked')).message).toContain('node p2 cannot start: its node pool is removing it');
    await fleet.until(async () => (await leaving())?.includes('p1'));
  });

  test('does not wait for tasks that the scheduler will not place', async () => {
    const base = { nodeSelector: on('n1'), containers: [{ name: 'main', image: 'app' }] };
    const specs = {
      foreign: { schedulerName: 'other' },
      gated: { schedulingGates: [{ name: 'example.com/hold' }] },
    };
    for (const [name, spec] of Object.entries(specs))
      await fleet.client.create(Task, {
        metadata: { namespace: 'default', name },
        spec: { ...base, ...spec },
      });
    await fleet.maintain();
    await reach('Complete');
    expect(fleet.commands).toEqual(updates);
  });

  test('shares spare capacity and nodes with another maintenance', async () => {
    await fleet.addService('big', { replicas: 2, cpu: '3' });
    for (const name of ['patch', 'other']) await fleet.maintain({ concurrency: 3 }, name);
    expect([(await reach('Complete', 'other')).most, (await reach('Complete')).most]).toEqual([1, 1]);
    expect(fleet.commands.toSorted()).toEqual([...updates, ...updates].sort());
  });

  test('stops tasks that fit nowhere else only if allowed, and within their budget', async () => {
    await fleet.addService('db', { replicas: 3, cpu: '3', job: { disruption: { maxUnavailable: 1 } } });
    await fleet.maintain({ concurrency: 3 });
    expect(await reach('Blocked')).toEqual({
      most: 0,
      message: expect.stringContaining('fits on no other node'),
    });
    expect((await line.gantry('plan maintenance patch')).code).toBe(2);
    await change({ drain: { allowDowntime: true } });
    expect((await reach('Complete')).most).toBe(1);
  });

  test('evicts a task without a controller only with force', async () => {
    const spec = { nodeName: 'n1', containers: [{ name: 'main', image: 'app' }] };
    await fleet.client.create(Task, { metadata: { namespace: 'default', name: 'bare' }, spec });
    await fleet.maintain();
    expect((await reach('Blocked')).message).toContain('task default/bare; set spec.drain.force');
    await change({ drain: { force: true } });
    await reach('Complete');
  });

  test('names the replacement that makes a drain time out', async () => {
    await fleet.addService('web', { job: { update: { maxSurge: 1 } } });
    fleet.startupMs = 100_000;
    await fleet.maintain({ drain: { timeout: '10s' } });
    expect((await reach('DrainTimeout')).message).toMatch(/its replacement web-\S+ is not ready/);
  });

  test('takes one etcd member at a time across objects, and none while another is down', async () => {
    const data = Object.fromEntries(nodes.map((name) => [`member.${name}`, '192.0.2.1']));
    await fleet.client.create(ConfigMap, { metadata: storeRecord, data });
    const members: { name: string; problem?: string }[] = nodes.map((name) => ({ name }));
    members[2]!.problem = 'does not respond';
    await fleet.restartControllers((client) =>
      interceptClient(client, {
        call: async ({ path }, proceed) =>
          path === controlPlanePath ? { ...(await proceed()), members } : proceed(),
      }),
    );
    for (const name of ['n1', 'n2']) await fleet.maintain({ nodeSelector: { matchLabels: on(name) } }, name);
    expect((await reach('Blocked', 'n1')).message).toContain('member n3 does not respond');
    members[2] = { name: 'n3' };
    expect(Math.max((await reach('Complete', 'n1')).most, (await reach('Complete', 'n2')).most)).toBe(1);
    const controllers = line.cluster.clientAs({
      name: 'system:gantry-controllers',
      groups: ['system:authenticated'],
    });
    await expect(controllers.raw(serverPath('n1'), { method: 'DELETE' })).rejects.toMatchObject({
      reason: 'Forbidden',
    });
  });

  test('takes one holder of shared data at a time', async () => {
    const holders = nodes.map((name) => ({ name, state: 'Up' as const, sizeBytes: 1, usedBytes: 0 }));
    const health = {
      settings: { fsid: '', nodeSize: '1Gi', monitors: [], isNew: false },
      status: {
        isAvailable: true,
        isDegraded: false,
        isMoving: false,
        quorum: [],
        nodes: holders,
        capacityBytes: 1,
        warnings: [],
      },
      nodes: (await fleet.client.list(Node)).items,
    };
    const quorums = { members: [], storage: { health, nodes: new Set(nodes) } };
    expect(quorumProblem('n1', quorums, new Set(['n1']))).toBeUndefined();
    expect(quorumProblem('n1', quorums, new Set(['n2']))).toContain('node n2 is cordoned too');
  });

  test('is planned across windows without being created', async () => {
    const spec = {
      suspend: true,
      update: { command },
      concurrency: 2,
      window: { schedule: '0 2 * * *', duration: '1h' },
    };
    const stdin = JSON.stringify({
      apiVersion: 'gantry.dev/v1',
      kind: 'NodeMaintenance',
      metadata: key,
      spec,
    });
    const { out, err } = await line.gantry('plan maintenance -f - --node-time 1h', { stdin });
    expect(err).toContain('spec.suspend is true');
    expect(out).toMatch(/1 +2030-01-01T02:00:00Z +n1,n2\n2 +2030-01-02T02:00:00Z +n3\n.*take 25h/);
    expect((await fleet.client.list(NodeMaintenance)).items).toEqual([]);
  });

  test('rejects bad fields by their path, and has no default reboot command', async () => {
    const window = { schedule: 'often', duration: '0s', timeZone: 'Mars' };
    const error = await fleet
      .maintain({ reboot: { policy: 'Always' }, concurrency: '0%', window })
      .catch(String);
    for (const field of [
      'reboot.command',
      'concurrency',
      'window.schedule',
      'window.duration',
      'window.timeZone',
    ])
      expect(error).toContain(`spec.${field}`);
  });
});

test('only a cluster administrator may choose what runs on nodes, or where', async () => {
  const client = line.cluster.clientAs({ name: 'ann', groups: ['system:authenticated'] });
  const binding = (name: string) => ({
    subjects: [{ kind: 'User' as const, name: 'ann' }],
    roleRef: { kind: 'ClusterRole' as const, name },
  });
  await fleet.maintain({ suspend: true });
  await fleet.client.create(RoleBinding, {
    metadata: { namespace: 'default', name: 'ann' },
    ...binding('cluster-admin'),
  });
  await expect(client.list(NodeMaintenance)).rejects.toMatchObject({ reason: 'Forbidden' });
  await fleet.client.create(ClusterRole, {
    metadata: { name: 'ann' },
    rules: [{ verbs: ['*'], apiGroups: ['gantry.dev'], resources: ['*'] }],
  });
  await fleet.client.create(ClusterRoleBinding, { metadata: { name: 'ann' }, ...binding('ann') });
  await reach('Suspended');
  for (const write of [
    () => client.create(NodeHealthCheck, { metadata: key, spec: { command } }),
    () => client.create(NodeMaintenance, { metadata: { name: 'own' }, spec: { update: { command } } }),
    () => client.patch(NodeMaintenance, key, { type: 'merge', body: { spec: { round: 2 } } }),
    () =>
      client.patch(
        NodeMaintenance,
        key,
        { type: 'merge', body: { status: { round: 0 } } },
        { subresource: 'status' },
      ),
  ])
    await expect(write()).rejects.toThrow('needs the role cluster-admin');
});

describe('a health check', () => {
  const times = { period: '5s', unhealthyAfter: '20s', healthyAfter: '20s' };
  const since = (type: string, status: string) => ({
    conditions: [{ type, status, lastTransitionTime: timestamp(line.cluster.clock.now()) }],
  });
  const cordonedAfter = (ms: number) => pass(ms).then(() => fleet.cordoned());

  test('cordons up to its limit across a crash, and uncordons on recovery and deletion', async () => {
    await line.gantry('cordon n3');
    for (const name of nodes) await fleet.setNode(name, since('DiskPressure', 'True'));
    await fleet.client.create(NodeHealthCheck, {
      metadata: key,
      spec: { ...times, unhealthyConditions: [{ type: 'DiskPressure', status: 'True' }] },
    });
    expect(await cordonedAfter(10_000)).toEqual(['n3']);
    await fleet.restartControllers(
      (client) => new FaultyClient(client).inject({ fault: 'crashAfter', verb: 'transact' }).client,
    );
    await pass(20_000);
    await fleet.restartControllers();
    expect(await cordonedAfter(10_000)).toEqual(['n1', 'n3']);
    expect((await line.gantry('why nodehealthcheck/patch')).out).toContain('node n2: DiskPressure is True');
    for (const name of ['n1', 'n3']) await fleet.setNode(name, ready());
    expect(await cordonedAfter(10_000)).toEqual(['n1', 'n3']);
    expect(await cordonedAfter(25_000)).toEqual(['n2', 'n3']);
    await line.gantry('delete nodehealthcheck/patch');
    expect(await cordonedAfter(1000)).toEqual(['n3']);
  });

  test('uncordons a node whose recovery a clock that was ahead recorded', async () => {
    await fleet.setNode('n1', since('DiskPressure', 'True'));
    await fleet.client.create(NodeHealthCheck, {
      metadata: key,
      spec: { ...times, unhealthyConditions: [{ type: 'DiskPressure', status: 'True' }] },
    });
    expect(await cordonedAfter(30_000)).toEqual(['n1']);
    await fleet.setNode('n1', ready());
    await pass(5000);
    const value = timestamp(line.cluster.clock.now() + 3_600_000);
    await fleet.client.patch(
      NodeHealthCheck,
      key,
      { type: 'json', body: [{ op: 'replace', path: '/status/cordoned/0/healthySince', value }] },
      { subresource: 'status' },
    );
    expect(await cordonedAfter(10_000)).toEqual(['n1']);
    expect(await cordonedAfter(25_000)).toEqual([]);
  });

  test('cordons a node whose command fails, and does not uncordon it without a result', async () => {
    await fleet.client.create(NodeHealthCheck, { metadata: key, spec: { ...times, command } });
    expect(await cordonedAfter(30_000)).toEqual([]);
    const task = fleet.tasks.cache.list().find(({ spec }) => spec.nodeName === 'n2')!;
    await fleet.setTask(task, since('Ready', 'False'));
    expect(await cordonedAfter(30_000)).toEqual(['n2']);
    await fleet.setTask(task, { phase: 'Unknown' });
    expect(await cordonedAfter(35_000)).toEqual(['n2']);
    await fleet.setTask(task, { phase: 'Running', ...ready() });
    expect(await cordonedAfter(35_000)).toEqual([]);
  });
});
