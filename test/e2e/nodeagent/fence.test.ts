// @module-tag ci
/**
 * Tests the agent's side of at-most-once execution (guarantee R4): late lease renewals, and claiming a task.
 * Requires /proc.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { systemClock } from '../../../lib/clock.ts';
import { processesIn } from '../../../nodeagent/cgroup/cgroup-files.ts';
import { type Cgroups, detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { Fence, fenceDirectory } from '../../../nodeagent/fence/fence.ts';
import { endGuard } from '../../../nodeagent/fence/guard.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

let directory: string;
const { client } = new FakeCluster(systemClock);
const open = (): Promise<Fence> => Fence.open({ directory, client, clock: systemClock });
const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-fence-'));
});
afterEach(async () => {
  await endGuard(directory);
  rmSync(directory, { recursive: true });
});

describe('the fencing deadline', () => {
  it('has passed until the node renews its lease', async () => {
    const fence = await open();
    expect(fence.hasPassed()).toBe(true);
    await fence.renew(fence.now(), 20, async () => {});
    expect(fence.hasPassed()).toBe(false);
    expect((await open()).hasPassed()).toBe(false);
  });

  it('fences all tasks before a late renewal, and none before a timely one', async () => {
    writeFileSync(join(directory, 'deadline'), `5 ${bootId} 2030-01-01T00:00:00Z\n`);
    const fence = await open();
    const seen: string[] = [];
    const fenceAll = async (): Promise<void> => {
      seen.push(readFileSync(join(directory, 'deadline'), 'utf8').split(' ')[0] ?? '');
    };
    await fence.renew(fence.now(), 20, fenceAll);
    await fence.renew(fence.now(), 20, fenceAll);
    expect(seen).toEqual(['5']);
  });

  it('has passed if it was written before a reboot', async () => {
    writeFileSync(join(directory, 'deadline'), '999999999999 another-boot 2030-01-01T00:00:00Z\n');
    expect((await open()).hasPassed()).toBe(true);
  });

  it('counts from when a renewal was sent, however late the response arrives', async () => {
    const fence = await open();
    await fence.renew(fence.now() - 15, 20, async () => {});
    expect(fence.hasPassed()).toBe(true);
  });
});

describe('a claim', () => {
  async function created(name: string, status: Task['status']): Promise<Task> {
    const draft = {
      metadata: { namespace: 'default', name },
      spec: { containers: [{ name: 'main' }] },
      status,
    };
    return client.create(Task, draft as unknown as Task);
  }

  it('of a pending task updates it, so that a write based on an older version conflicts', async () => {
    const fence = await open();
    await fence.renew(fence.now(), 20, async () => {});
    const task = await created('pending', { phase: 'Pending' });
    expect(await fence.claim(task)).toBe(true);
    const stale = client.updateStatus(Task, { ...task, status: { phase: 'Unknown' } });
    await expect(stale).rejects.toMatchObject({ reason: 'Conflict' });
  });

  it.each(['Unknown', 'Failed', 'Succeeded'] as const)('of a task that is %s is rejected', async (phase) => {
    const fence = await open();
    await fence.renew(fence.now(), 20, async () => {});
    expect(await fence.claim(await created(`is-${phase.toLowerCase()}`, { phase }))).toBe(false);
  });

  it('is rejected once the deadline has passed', async () => {
    const fence = await open();
    expect(await fence.claim(await created('late', { phase: 'Pending' }))).toBe(false);
  });
});

it('removes deleted tasks from the list of tasks to fence', async () => {
  const fence = await open();
  await fence.renew(fence.now(), 20, async () => {});
  await fence.list('uid-1', '/nowhere/1');
  await fence.list('uid-2', '/nowhere/2');
  await fence.keepOnly(new Set(['uid-2']));
  expect(readdirSync(join(directory, 'tasks'))).toEqual(['uid-2']);
  await fence.unlist('uid-2');
});

describe('a running task that may run at most once', () => {
  const agent = new LocalAgent();
  afterAll(() => agent.remove());

  it('is killed with its whole cgroup when the lease expires while the agent is down, and is not restarted', async () => {
    const fence = await Fence.open({
      directory: fenceDirectory(agent.runDirectory),
      client: agent.client,
      clock: systemClock,
    });
    await agent.up({ fence });
    await fence.renew(fence.now(), 10, async () => {});
    await agent.create('once', { command: ['sh', '-c', 'sleep 1000 & wait'] }, { runPolicy: 'AtMostOnce' });
    const { metadata } = await agent.running('once');
    // Renew again, so that the agent can stop before the deadline however long the start took.
    await fence.renew(fence.now(), 10, async () => {});
    const group = ((await detectCgroups()) as Cgroups).directory(`/${agent.marker}/${metadata.uid}`);
    await agent.stop();
    expect(await processesIn(group)).toHaveLength(2);
    await eventually('the guard ended it', async () => (await processesIn(group)).length === 0);
    expect(fence.hasPassed()).toBe(true);
    await agent.up({ fence });
    expect((await agent.over('once')).status).toMatchObject({ phase: 'Failed', reason: 'Fenced' });
  });
});
