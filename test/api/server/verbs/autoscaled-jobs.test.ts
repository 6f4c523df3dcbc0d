/** Jobs with `spec.scale` on the real API server: their desired number of tasks, and who may change it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { admin, jobDraft, jobs, nodeUser, TestServer } from '../test-server.ts';

let server: TestServer;
const clock = new VirtualClock();
beforeAll(async () => {
  server = await TestServer.start({ clock });
});
afterAll(() => server.close());

const draft = (name: string, scale: object, more: object = {}) => {
  const job = jobDraft(name) as { spec: Record<string, unknown> };
  const { replicas: _replicas, ...spec } = job.spec;
  return { ...job, spec: { ...spec, scale, ...more } };
};
const sizeOf = async (name: string): Promise<number> =>
  (await server.get(`${jobs}/${name}/scale`)).body.spec.replicas;
const decide = (name: string, scale: object) =>
  server.mergePatch(`${jobs}/${name}/status`, { status: { scale } });

describe('an autoscaled job', () => {
  it('starts with spec.replicas, clamped to its limits', async () => {
    await server.post(jobs, draft('plain', { min: 2, max: 5 }));
    await server.post(jobs, draft('begun', { max: 5 }, { replicas: 4 }));
    await server.post(jobs, draft('many', { max: 5 }, { replicas: 9 }));
    expect(await Promise.all(['plain', 'begun', 'many'].map(sizeOf))).toEqual([2, 4, 5]);
  });

  it('keeps the size that the autoscaler chose when its manifest is applied again', async () => {
    const manifest = draft('kept', { max: 5 }, { replicas: 1 });
    await server.post(jobs, manifest);
    await decide('kept', { replicas: 4 });
    await server.mergePatch(`${jobs}/kept`, { spec: { replicas: 2 } });
    expect(await sizeOf('kept')).toBe(4);
    const headers = { 'content-type': 'application/apply-patch+yaml' };
    const applied = await server.raw('PATCH', `${jobs}/kept?fieldManager=ann&force=true`, manifest, {
      headers,
    });
    expect([applied.status, await sizeOf('kept')]).toEqual([200, 4]);
  });

  it('follows new limits at once', async () => {
    await server.post(jobs, draft('limited', { max: 9 }));
    await decide('limited', { replicas: 8 });
    await server.mergePatch(`${jobs}/limited`, { spec: { scale: { max: 3 } } });
    expect(await sizeOf('limited')).toBe(3);
  });

  it('keeps its size when spec.scale is removed, unless replicas is set', async () => {
    for (const name of ['freed', 'set']) {
      await server.post(jobs, draft(name, { max: 9 }));
      await decide(name, { replicas: 7 });
    }
    await server.mergePatch(`${jobs}/freed`, { spec: { scale: null } });
    await server.mergePatch(`${jobs}/set`, { spec: { scale: null, replicas: 3 } });
    expect([await sizeOf('freed'), await sizeOf('set')]).toEqual([7, 3]);
  });

  it('rejects manual scaling', async () => {
    await server.post(jobs, draft('own', { min: 1, max: 5 }));
    const { status, body } = await server.mergePatch(`${jobs}/own/scale`, { spec: { replicas: 4 } });
    expect([status, body.message]).toEqual([
      422,
      'Job.gantry.dev "own" is invalid: spec.replicas: Forbidden: the job is autoscaled between 1 and 5 tasks; change or remove spec.scale instead',
    ]);
  });

  it.each([
    [{ min: 5, max: 2 }, 'spec.scale.min', 'must be less than or equal to max (2)'],
    [{ max: 0 }, 'spec.scale.max', ''],
    [{}, 'spec.scale.max', ''],
    [{ max: 2, cpu: 60 }, 'spec.scale.cpu', 'such as 60%'],
    [{ max: 2, cpu: '500m' }, 'spec.scale.cpu', 'such as 60%'],
    [{ max: 2, memory: '0%' }, 'spec.scale.memory', 'must be a percentage from 1%'],
    [{ max: 2, perReplica: { rps: 0 } }, 'spec.scale.perReplica[rps]', 'must be greater than 0'],
    [
      { max: 2, perReplica: { 'a b': 1 } },
      'spec.scale.perReplica[a b]',
      'must be a valid Prometheus metric name',
    ],
    [{ max: 2, idleAfter: '1s' }, 'spec.scale.idleAfter', 'must be at least 10s'],
    [{ max: 2, idleAfter: 'soon' }, 'spec.scale.idleAfter', '"soon" is not a duration'],
    [
      { max: 2, behavior: { scaleDown: { policies: [], stabilizationWindowSeconds: 9000 } } },
      'spec.scale.behavior.scaleDown.stabilizationWindowSeconds',
      'must be between 0 and 3600',
    ],
  ])('reports the invalid field in %j', async (scale, field, message) => {
    const { status, body } = await server.post(jobs, draft('wrong', scale));
    expect(status).toBe(422);
    const cause = body.details.causes.find((each: { field: string }) => each.field === field);
    expect(cause?.message).toContain(message);
  });

  it.each(['1d', '1h30m', '90', '0.5h'])('accepts the idleAfter duration %s', async (idleAfter) => {
    const { status } = await server.post(
      jobs,
      draft(`idle-${idleAfter.replace('.', '-')}`, { min: 0, max: 2, idleAfter }),
    );
    expect(status).toBe(201);
  });

  it('gets defaults for a partial behavior', async () => {
    const scale = { max: 5, behavior: { scaleDown: { stabilizationWindowSeconds: 60 } } };
    const { body } = await server.post(jobs, draft('behaving', scale));
    expect(body.spec.scale.behavior.scaleDown).toEqual({
      stabilizationWindowSeconds: 60,
      selectPolicy: 'Max',
      policies: [{ type: 'Percent', value: 100, periodSeconds: 15 }],
    });
  });

  it('defaults to type Service, and stays one when spec.scale is removed', async () => {
    const scale = { min: 1, max: 20, cpu: '60%', perReplica: { requests_per_second: 50 } };
    const more = { type: undefined, resources: { mode: 'Auto', max: { memory: '2Gi' } } };
    const { body } = await server.post(jobs, draft('untyped', scale, more));
    expect(body.spec).toMatchObject({ type: 'Service', template: { spec: { restartPolicy: 'Always' } } });
    const fixed = await server.mergePatch(`${jobs}/untyped`, { spec: { scale: null } });
    expect(fixed.body.spec).toMatchObject({ type: 'Service', replicas: 1 });
  });

  it('cannot be a Batch job', async () => {
    const batch = draft('batch', { max: 2 }, { type: 'Batch' });
    expect((await server.post(jobs, batch)).body.message).toContain('may not be set in a Batch job');
  });
});

it('replicas that the autoscaler set conflict with a server-side apply, and stay if the apply omits them', async () => {
  const headers = { 'content-type': 'application/apply-patch+yaml' };
  const apply = (more: object) =>
    server.raw('PATCH', `${jobs}/outer?fieldManager=ann`, draft('outer', {}, { scale: undefined, ...more }), {
      headers,
    });
  expect((await apply({ replicas: 1 })).status).toBe(201);
  const user = { name: 'system:gantry-controllers', groups: ['system:authenticated'] };
  await server.mergePatch(`${jobs}/outer/scale?fieldManager=autoscaler`, { spec: { replicas: 4 } }, { user });
  expect((await apply({ replicas: 1 })).body.message).toContain(
    'conflict with "autoscaler" with subresource "scale"',
  );
  expect([(await apply({})).status, await sizeOf('outer')]).toEqual([200, 4]);
});

describe('demand for a job', () => {
  const demand = (name: string, user = nodeUser('n1')) => server.post(`${jobs}/${name}/demand`, {}, { user });
  const lastDemand = async (name: string): Promise<unknown> =>
    (await server.get(`${jobs}/${name}`)).body.status.scale?.lastDemandTime;

  it('is recorded as a timestamp, only for a job that can scale to zero', async () => {
    await server.post(jobs, draft('sleeper', { min: 0, max: 5, idleAfter: '100s' }));
    await server.post(jobs, draft('waking', { min: 1, max: 5 }));
    expect([(await demand('sleeper')).status, (await demand('waking')).status]).toEqual([201, 201]);
    expect(await lastDemand('sleeper')).toBe('2030-01-01T00:00:00Z');
    expect(await lastDemand('waking')).toBeUndefined();
  });

  it('is written at a limited rate, even when the clock goes back', async () => {
    await server.post(jobs, draft('busy', { min: 0, max: 5, idleAfter: '100s' }));
    const times = [];
    for (const seconds of [0, 10, 10, 10, -3600, 5]) {
      clock.jump(seconds * 1000);
      await demand('busy');
      times.push(await lastDemand('busy'));
    }
    expect(new Set(times).size).toBe(3);
  });

  it('is the only thing that a node may write to a job', async () => {
    await server.post(jobs, draft('guarded', { min: 0, max: 5 }));
    const user = nodeUser('n1');
    for (const part of ['', '/scale', '/status'])
      expect((await server.mergePatch(`${jobs}/guarded${part}`, { spec: {} }, { user })).status).toBe(403);
    expect((await server.get(`${jobs}/guarded`, { user })).status).toBe(403);
    expect((await demand('guarded', admin)).status).toBe(201);
  });
});
