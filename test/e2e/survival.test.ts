// @module-tag ci
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { isAlive, signal } from '../../cluster/host/process-identity.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { eventually } from '../kit/eventually.ts';
import { freePorts } from '../kit/free-port.ts';
import { LocalCluster } from './local-cluster.ts';
import { powerOffNode } from './power-off.ts';

const service = JSON.stringify({
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'six' },
  spec: {
    type: 'Service',
    replicas: 6,
    disconnect: { lostAfterSeconds: 5 },
    template: {
      spec: {
        terminationGracePeriodSeconds: 1,
        containers: [
          {
            name: 'main',
            command: ['sleep', '100000'],
            resources: { requests: { cpu: '10m', memory: '4Mi' } },
          },
        ],
      },
    },
  },
});

describe('a six-replica service on the embedded store', () => survivalTests('embedded', []));
describe('a six-replica service on etcd', { tags: ['release'] }, () => survivalTests('etcd', ['--etcd']));

function survivalTests(store: string, flags: string[]): void {
  const cluster = new LocalCluster(`s-${store}`);

  beforeAll(async () => {
    await cluster.up(...flags);
    await cluster.gantry(['apply', '-f', '-'], { input: service });
    await cluster.succeed('wait', 'job/six', '--for=jsonpath={.status.readyReplicas}=6', '--timeout=180s');
  });
  afterAll(() => cluster.remove());

  /** Returns `task pid restarts` for every container. */
  async function containers(): Promise<string[]> {
    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    return items
      .map(
        ({ metadata, status }) =>
          `${metadata.name} ${status.containerStatuses?.[0]?.pid} ${status.containerStatuses?.[0]?.restartCount}`,
      )
      .sort();
  }

  it('keeps its containers while each component is killed and restarted in turn', async () => {
    const before = await containers();
    expect(before).toHaveLength(6);
    for (const name of Object.keys(cluster.parts.parts)) {
      const killed = cluster.parts.parts[name];
      if (!killed) throw new Error(`no part ${name}`);
      signal(killed, 'SIGKILL');
      await eventually(`${name} is started again`, () => {
        const now = cluster.parts.parts[name];
        return now !== undefined && now.pid !== killed.pid && isAlive(now);
      });
      expect(await eventually('the API answers', containers)).toEqual(before);
    }
    await cluster.succeed('scale', 'job/six', '--replicas', '7');
    await cluster.succeed('wait', 'job/six', '--for=jsonpath={.status.readyReplicas}=7', '--timeout=180s');
    await cluster.succeed('scale', 'job/six', '--replicas', '6');
    await eventually('six again', async () => (await containers()).length === 6);
    expect(await containers()).toEqual(before);
  });

  it('survives the loss of the supervisor, which up replaces without restarting components', async () => {
    const before = cluster.parts;
    if (before.supervisor) signal(before.supervisor, 'SIGKILL');
    await cluster.up(...flags);
    expect(cluster.parts.supervisor?.pid).not.toBe(before.supervisor?.pid);
    expect(Object.values(cluster.parts.parts).map(({ pid }) => pid)).toEqual(
      Object.values(before.parts).map(({ pid }) => pid),
    );
  });

  it('keeps its containers while up restarts only the components that a changed flag affects', {
    tags: ['release'],
  }, async () => {
    const before = await containers();
    const [port = 0] = await freePorts(1);
    for (const { flag, concerned } of [
      { flag: ['--agent-flag', 'max-streams=200'], concerned: /^node-/ },
      { flag: ['--port', String(port)], concerned: /^(?!etcd|gateway)/ },
    ]) {
      const old = cluster.parts.parts;
      await cluster.up(...flags, ...flag);
      const restarted = (): string[] =>
        Object.entries(cluster.parts.parts).flatMap(([name, { pid }]) =>
          pid === old[name]?.pid ? [] : [name],
        );
      const expected = Object.keys(old).filter((name) => concerned.test(name));
      await eventually(
        `${flag.join(' ')} starts ${expected.join(', ')} again`,
        () => restarted().length >= expected.length,
      );
      expect(restarted()).toEqual(expected);
    }
    expect(cluster.record.apiPort).toBe(port);
    expect(await containers()).toEqual(before);
  });

  it('loses a deleted node until the next up restores it, uncordoned', { tags: ['release'] }, async () => {
    const node = async (): Promise<string> =>
      (await cluster.gantry(['get', 'node', 'n3', '--no-headers'])).stdout.split(/\s+/)[1] ?? '';
    await cluster.succeed('drain', 'n3');
    await cluster.succeed('delete', 'node', 'n3');
    await sleep(systemClock, 12_000);
    expect(await node()).toBe('');
    await cluster.up(...flags);
    expect(await node()).toBe('Ready');
  });

  it('runs elsewhere after a node is powered off', async () => {
    const lost = 'n2';
    await powerOffNode(cluster, lost);
    await eventually(
      'n2 is not ready',
      async () => !/^n2\s+Ready/m.test((await cluster.succeed('get', 'nodes', '--no-headers')).stdout),
    );
    await eventually('six ready tasks on the other nodes', async () => {
      const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
      const ready = items.filter(
        ({ metadata, spec, status }) =>
          spec.nodeName !== lost && status.phase === 'Running' && !metadata.deletionTimestamp,
      );
      return ready.length === 6;
    });
  });
}
