import { beforeEach, describe, expect, it } from 'vitest';
import { formatLeaseSeconds, parseLeaseSeconds } from '../../../api/kinds/nodes/lease-duration.ts';
import { Lease } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { interceptClient } from '../../../client/client-interceptor.ts';
import { FaultyClient } from '../../../client/testing/index.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { sleep } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { NodeLease } from '../../../nodeagent/node/node-lease.ts';

const key = { namespace: 'kube-node-lease', name: 'n1' };

let cluster: TestCluster;

beforeEach(async () => {
  cluster = await testCluster();
  return () => cluster.stop();
});

/** A fake agent that runs a node lease and records whether it settled or another agent holds it. */
class Agent {
  isSettled = false;
  rival: string | undefined;
  readonly lease: NodeLease;

  constructor(
    agent: string,
    client: Client = cluster.clientAs({ name: 'system:node:n1', groups: nodeGroups }),
  ) {
    const { clock } = cluster;
    const options = { client, node: 'n1', agent, leaseDurationSeconds: 20, logger: silentLogger, clock };
    this.lease = new NodeLease(options).start();
    void this.lease.settled.then(() => (this.isSettled = true));
    void this.lease.taken.then((rival) => (this.rival = rival));
  }
}

const nodeGroups = ['system:nodes', 'system:authenticated'];

it('a renewal without a response times out in time for the next one, so the lease stays valid', async () => {
  const { client, clock } = cluster;
  let silent = 2;
  const flaky: Client = {
    ...interceptClient(client, {}),
    update: (resource, object, options) => {
      if (silent-- <= 0) return client.update(resource, object, options);
      return new Promise((_resolve, reject) => {
        options?.signal?.addEventListener('abort', () => reject(new ApiError('Timeout', 'given up')));
      });
    },
  };
  const { lease } = new Agent('10.0.0.11:10250', flaky);
  const beganMs = clock.now();
  await clock.advance(19_000);
  const { spec } = await client.get(Lease, key);
  expect(Date.parse(spec.renewTime ?? '')).toBeGreaterThan(beganMs);
  await lease.stop();
});

it('in a large cluster, a retry waits long enough for an overloaded server', async () => {
  const { client, clock } = cluster;
  const slow: Client = {
    ...interceptClient(client, {}),
    spreadMs: () => 30_000,
    update: async (resource, object, options) => {
      await sleep(clock, 20_000, options?.signal);
      if (options?.signal?.aborted) throw new ApiError('Timeout', 'given up');
      return client.update(resource, object, options);
    },
  };
  const { lease } = new Agent('10.0.0.11:10250', slow);
  const beganMs = clock.now();
  await clock.advance(38_000);
  const { spec } = await client.get(Lease, key);
  expect(Date.parse(spec.renewTime ?? '')).toBeGreaterThan(beganMs);
  await lease.stop();
});

describe('two agents of one node', () => {
  it('the second never gets the lease, and learns which agent holds it', async () => {
    const first = new Agent('10.0.0.11:10250');
    await cluster.until(() => first.isSettled);
    const second = new Agent('10.0.0.13:10250');
    await cluster.until(() => second.rival);
    expect([second.rival, second.isSettled]).toEqual(['10.0.0.11:10250', false]);
    await cluster.clock.advance(60_000);
    expect([first.rival, second.isSettled]).toEqual([undefined, false]);
    await Promise.all([first.lease.stop(), second.lease.stop()]);
  });

  it('another machine takes over after a full lease without renewal, and the first agent detects it', async () => {
    const first = new Agent('10.0.0.11:10250');
    await cluster.until(() => first.isSettled);
    await first.lease.stop();
    const second = new Agent('10.0.0.13:10250');
    await cluster.clock.advance(19_000);
    expect(second.isSettled).toBe(false);
    await cluster.until(() => second.isSettled);
    const back = new Agent('10.0.0.11:10250');
    await cluster.until(() => back.rival === '10.0.0.13:10250');
    await Promise.all([second.lease.stop(), back.lease.stop()]);
  });

  it('a restarted agent resumes its lease immediately', async () => {
    const first = new Agent('10.0.0.11:10250');
    await cluster.until(() => first.isSettled);
    await first.lease.stop();
    const next = new Agent('10.0.0.11:10250');
    await cluster.until(() => next.isSettled, { limitMs: 1000 });
    await next.lease.stop();
  });
});

it('an agent that cannot reach the API server still manages its tasks', async () => {
  const faulty = new FaultyClient(cluster.client).inject({ verb: 'get', fault: 'unavailable', times: 100 });
  const agent = new Agent('10.0.0.11:10250', faulty.client);
  await cluster.until(() => agent.isSettled);
  await agent.lease.stop();
});

it('the lease follows the size of the cluster, and never ends before the previous one', async () => {
  const { client, clock } = cluster;
  let nodes = 5000;
  const ends: number[] = [];
  const start = () =>
    new NodeLease({
      client,
      clock,
      node: 'n1',
      agent: 'one',
      logger: silentLogger,
      leaseDurationSeconds: () => parseLeaseSeconds(formatLeaseSeconds(nodes)),
      onRenewal: (seconds) => async () => void ends.push(clock.now() + seconds * 1000),
    }).start();
  const duration = async () => (await client.get(Lease, key)).spec.leaseDurationSeconds;
  const first = start();
  await clock.advance(30_000);
  expect([await duration(), ends.length]).toEqual([80, 2]);
  await first.stop();
  nodes = 312;
  const second = start();
  await clock.advance(100_000);
  await second.stop();
  expect(await duration()).toBe(20);
  expect(ends).toEqual(ends.toSorted((left, right) => left - right));
});
