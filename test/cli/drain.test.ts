import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Job, Node, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type CommandLine, type CommandResult, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
afterEach(async () => {
  await line.gantry('delete jobs,nodes --all --wait=false');
  await line.cluster.endTasks();
});

const container = { name: 'main', command: ['sleep', '1'] };

/** Creates a job with one running task on n1. No controller runs, so the task is never recreated. */
async function createRunningJob(
  name: string,
  priorityClassName: string,
  maxUnavailable = 1,
  size: object = { type: 'Service', replicas: 1 },
): Promise<void> {
  const { client } = line.cluster;
  const spec = { priorityClassName, containers: [container] };
  const disruption = { maxUnavailable };
  const job = await client.create(Job, {
    metadata: { name, namespace: 'default' },
    spec: { ...size, disruption, template: { spec: { containers: [container] } } },
  });
  const owner = { apiVersion: job.apiVersion, kind: job.kind, name, uid: job.metadata.uid ?? '' };
  await runTask(`${name}-0-0`, { ...spec, job: name, index: 0, attempt: 0 }, [
    { ...owner, controller: true },
  ]);
}

async function runTask(name: string, spec: object, ownerReferences: object[] = []): Promise<void> {
  const { client } = line.cluster;
  const metadata = { name, namespace: 'default', ownerReferences };
  const created = await client.create(Task, { metadata, spec });
  await client.commit({ mode: 'AllOrNothing', binds: [{ namespace: 'default', name, node: 'n1' }] });
  const bound = await client.get(Task, { namespace: 'default', name });
  const conditions = [{ type: 'Ready', status: 'True' as const, lastTransitionTime: '2030-01-01T00:00:00Z' }];
  await client.updateStatus(Task, { ...bound, status: { ...created.status, phase: 'Running', conditions } });
}

async function addNode(name = 'n1'): Promise<void> {
  const { client } = line.cluster;
  const node = await client.create(Node, { metadata: { name } });
  const allocatable = { cpu: '8', memory: '8Gi', pods: '110' };
  const conditions = [{ type: 'Ready', status: 'True' as const, lastTransitionTime: '2030-01-01T00:00:00Z' }];
  await client.updateStatus(Node, { ...node, status: { capacity: allocatable, allocatable, conditions } });
}

/**
 * Runs `gantry drain` with a fake node that terminates evicted tasks immediately, except those in `stuck`.
 */
function drain(flags: string, stuck: readonly string[] = []): Promise<CommandResult> {
  const gone = new Set(stuck);
  return line.gantry(`drain n1 ${flags}`.trim(), {
    onOut: (soFar) => {
      for (const [, name = ''] of soFar.matchAll(/^default\/(\S+) (?:evicted|deleted)/gm)) {
        if (gone.has(name)) continue;
        gone.add(name);
        void line.cluster.endTasks(name).catch((error) => {
          if (!hasReason(error, 'NotFound')) throw error;
        });
      }
    },
  });
}

const downtimeWarning = (job: string): string =>
  `job default/${job} has ready tasks only on the affected nodes, and will be unavailable while its tasks are moved: spec.update.maxSurge is 0\n`;

describe('a node that becomes unreachable during its drain', () => {
  async function whileItFails(command: string): Promise<CommandResult> {
    await addNode();
    await createRunningJob('web', 'production');
    await createRunningJob('sums', 'batch');
    const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
    let failure: Promise<unknown> | undefined;
    const onOut = (soFar: string): void => {
      if (soFar.includes('evicted'))
        failure ??= line.cluster.client.patch(
          Node,
          { name: 'n1' },
          { type: 'merge', body },
          { subresource: 'status' },
        );
    };
    const result = await line.gantry(`${command} n1`, { onOut });
    await failure;
    return result;
  }

  it('ends the drain, after the evictions of all bands', async () => {
    expect(await whileItFails('drain')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/sums-0-0 evicted[\s\S]*web-0-0 evicted/),
      err: expect.stringMatching(/node n1 is unreachable.*gantry remove n1/),
    });
  });

  it('is removed by gantry remove', async () => {
    expect(await whileItFails('remove')).toMatchObject({
      code: 0,
      out: expect.stringContaining('node/n1 removed'),
    });
  });
});

describe('drain', () => {
  it('cordons the node and evicts tasks by priority band, lowest first', async () => {
    await addNode();
    await addNode('n2');
    await createRunningJob('web', 'production');
    await createRunningJob('spare', 'best-effort');
    await createRunningJob('sums', 'batch');
    expect(await drain('')).toEqual({
      code: 0,
      out:
        'node/n1 cordoned\n' +
        'default/spare-0-0 evicted (best-effort)\n' +
        'default/sums-0-0 evicted (batch)\n' +
        'default/web-0-0 evicted (production)\n' +
        'node/n1 drained\n',
      err: downtimeWarning('spare') + downtimeWarning('sums') + downtimeWarning('web'),
    });
    expect((await line.gantry('get node n1')).out).toContain('SchedulingDisabled');
  });

  it('leaves the tasks of PerNode jobs and reports them', async () => {
    await addNode();
    await createRunningJob('eyes', 'best-effort', 1, { type: 'PerNode' });
    await createRunningJob('web', 'production');
    expect((await drain('')).out).toBe(
      'node/n1 cordoned\ndefault/web-0-0 evicted (production)\nnode/n1 drained; tasks of PerNode jobs remain: default/eyes-0-0\n',
    );
  });

  it('retries while a disruption budget blocks eviction, and reports the reason on timeout', async () => {
    await addNode();
    await addNode('n2');
    await createRunningJob('web', 'production', 0);
    await createRunningJob('sums', 'batch');
    const { code, out, err } = await drain('--timeout 20s');
    expect(code).toBe(1);
    expect(out).toBe('node/n1 cordoned\ndefault/sums-0-0 evicted (batch)\n');
    expect(err).toMatch(/^default\/web-0-0 cannot be evicted yet: Cannot evict web-0-0 as it would violate/m);
    expect(err).toMatch(
      /error: timed out; node n1 stays cordoned, and these tasks remain on it: default\/web-0-0 \(Cannot/,
    );
    expect((await line.gantry('get tasks -o name')).out).toBe('task.gantry.dev/web-0-0\n');
  });

  it('deletes the remaining tasks of a band when its share of the deadline ends, ignoring budgets', async () => {
    await addNode();
    await createRunningJob('web', 'production', 0);
    await createRunningJob('sums', 'batch', 0);
    const startMs = line.cluster.clock.monotonicMs();
    const { code, out } = await drain('--deadline 30s', ['sums-0-0']);
    expect(out).toMatch(
      /^node\/n1 cordoned\ndefault\/sums-0-0 deleted to meet the drain deadline \(priority: batch\)\ndefault\/web-0-0 deleted to meet the drain deadline \(priority: production\)\n/,
    );
    // A stuck task does not delay later bands, but the drain still fails.
    expect(code).toBe(1);
    expect(line.cluster.clock.monotonicMs() - startMs).toBeLessThan(45_000);
  });

  it('plan lists reservation units and the services that would become unavailable', async () => {
    await addNode();
    await addNode('n2');
    await createRunningJob('web', 'production');
    await createRunningJob('surges', 'production', 1, {
      type: 'Service',
      replicas: 1,
      update: { maxSurge: 1 },
    });
    const owner = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Reservation',
      name: 'night',
      uid: 'a',
      controller: true,
    };
    await runTask('night-unit-0', { reservation: 'night', containers: [container] }, [owner]);
    const { out } = await line.gantry('plan drain n1');
    expect(out).toMatch(/^reservation\/night +1 +n2$/m);
    expect(out.slice(out.indexOf('without node'))).toBe(
      `without node n1, 3 of 3 affected tasks would be placed on another node\n${downtimeWarning('web')}`,
    );
  });

  it('warns first about tasks that fit on no other node', async () => {
    await addNode();
    await createRunningJob('web', 'production');
    expect((await drain('')).err).toBe('default/web-0-0 fits on no other node: the cluster has no nodes\n');
  });

  it('waits for the replacement task of a service with maxSurge, and reports why it is not ready', async () => {
    await addNode();
    await addNode('n2');
    await createRunningJob('web', 'production', 0, { type: 'Service', replicas: 1, update: { maxSurge: 1 } });
    const { client } = line.cluster;
    const spec = { job: 'web', index: 0, attempt: 1, containers: [container] };
    const standIn = await client.create(Task, { metadata: { name: 'web-0-1', namespace: 'default' }, spec });
    const pending = {
      reason: 'Unschedulable',
      message: '1 node: too little cpu',
      total: 1,
      rejected: [],
      since: '2030-01-01T00:00:00Z',
    };
    await client.updateStatus(Task, { ...standIn, status: { phase: 'Pending', pending } } as Task);
    const task = { namespace: 'default', name: 'web-0-0' };
    const { code, out, err } = await line.gantry('drain n1', {
      onErr: (soFar) => {
        // Simulate what the job controller does once the replacement is ready.
        if (soFar.includes('cannot be evicted yet'))
          void client.delete(Task, task).then(
            () => line.cluster.endTasks('web-0-0'),
            () => {},
          );
      },
    });
    expect({ code, out }).toEqual({
      code: 0,
      out: 'node/n1 cordoned\ndefault/web-0-0 (priority: production) will terminate when its replacement is ready\nnode/n1 drained\n',
    });
    expect(err).toBe(
      'default/web-0-0 cannot be evicted yet: its replacement web-0-1 is not ready: 1 node: too little cpu\n',
    );
  });

  it('stops waiting for replacements at the deadline', async () => {
    await addNode();
    await addNode('n2');
    await createRunningJob('web', 'production', 0, { type: 'Service', replicas: 1, update: { maxSurge: 1 } });
    expect((await drain('--deadline 30s')).out).toBe(
      'node/n1 cordoned\ndefault/web-0-0 (priority: production) will terminate when its replacement is ready\ndefault/web-0-0 deleted to meet the drain deadline (priority: production)\nnode/n1 drained\n',
    );
  });

  it('refuses to evict tasks without a controller unless forced', async () => {
    await addNode();
    await runTask('bare', { containers: [container] });
    const refused = await drain('');
    expect(refused).toMatchObject({ code: 1, out: '' });
    expect(refused.err).toContain(
      'no controller would recreate these tasks: default/bare; use --force to evict them anyway',
    );
    expect((await line.gantry('get node n1')).out).not.toContain('SchedulingDisabled');
    expect((await drain('--force')).out).toContain('default/bare evicted (batch)\nnode/n1 drained\n');
  });

  it('requires the name of an existing node', async () => {
    expect((await drain('')).err).toContain('"n1" not found');
    expect(await line.gantry('drain')).toMatchObject({ code: 2 });
  });
});
