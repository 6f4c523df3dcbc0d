// @module-tag ci
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  BatchJob,
  ConfigMap,
  Job,
  MemberCluster,
  Namespace,
  RoleBinding,
  Secret,
  ServiceAccount,
  Task,
} from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { evaluateJobAlerts } from '../../../../controllers/monitoring/alerts/job-alerts.ts';
import { removeMember } from '../../../../operations/fleet/membership.ts';
import { TestFleet, template } from './test-fleet.ts';

let fleet: TestFleet;

beforeEach(async () => {
  fleet = await TestFleet.start({ cheap: { region: 'eu' }, dear: { region: 'us', cost: 2 } });
});
afterEach(() => fleet.stop());

const wholeNode = (seconds: number) => ({ template: template({ cpu: '32', seconds }) });
const change = (name: string, spec: object) =>
  fleet.hub.client.patch(Job, { name }, { type: 'merge', body: { spec } });
const gone = (name: string) => fleet.until(async () => !(await fleet.job(name)));
const memberBecomes = (name: string, reason: string) =>
  fleet.until(async () =>
    (await fleet.hub.client.get(MemberCluster, { name })).status.conditions?.find(
      (each) => each.reason === reason,
    ),
  );

test('jobs fill the cheapest member first, then wait at the hub by priority for the first free capacity', async () => {
  await fleet.submit('a', wholeNode(100));
  await fleet.submit('b', wholeNode(5));
  await fleet.submit('c', wholeNode(5));
  const { status } = await fleet.reaches('c', 'Queued');
  expect(conditionOf(status.conditions, 'Dispatched')?.message).toContain(
    'cheap: capacity is in use or reserved; dear: capacity is in use or reserved',
  );
  await fleet.submit('urgent', { ...wholeNode(5), priorityClassName: 'production' });
  await fleet.reaches('urgent', 'Running');
  expect(fleet.runsOf('c')).toEqual([]);
  expect((await fleet.reaches('c', 'Complete')).status).toMatchObject({
    succeeded: 1,
    dispatch: { cluster: 'dear' },
  });
  expect(['a', 'b', 'c'].map((name) => fleet.runsOf(name))).toEqual([['cheap'], ['dear'], ['dear']]);
  expect((await fleet.hub.client.list(Task)).items).toEqual([]);
});

test('after ten minutes, a large job reserves a node that batch jobs will leave', async () => {
  const service = {
    spec: { containers: [{ name: 'main', command: ['serve'], resources: { requests: { cpu: '1' } } }] },
  };
  await fleet
    .client('dear')
    .create(Job, { metadata: { name: 'web' }, spec: { type: 'Service', template: service } });
  await fleet.submit('long', { template: template({ cpu: '16', seconds: 630 }) });
  await fleet.reaches('long', 'Running');
  await fleet.reaches('web', 'Running', 'dear');
  await fleet.submit('large', wholeNode(1));
  await fleet.submit('overtakes');
  await fleet.hub.clock.advance(600_000);
  await fleet.submit('late', { template: template({ seconds: 10_000 }) });
  await fleet.submit('urgent', { priorityClassName: 'production' });
  await fleet.reaches('large', 'Complete');
  expect(['overtakes', 'late', 'urgent'].map((name) => fleet.runsOf(name))).toEqual([
    ['cheap'],
    ['dear'],
    ['cheap'],
  ]);
});

test('a job says which constraint excludes each member, and runs once one matches', async () => {
  await fleet.submit('nowhere', { placement: { regions: ['us'], maxCost: 1 } });
  await fleet.submit('huge', { template: template({ cpu: '64' }) });
  await fleet.submit('data', { placement: { selector: { matchLabels: { genomes: 'true' } } } });
  const why = async (name: string) =>
    (await fleet.reaches(name, 'NoEligibleCluster')).status.problem?.message;
  expect(await why('nowhere')).toContain('cheap: not in region us; dear: cost 2 exceeds maxCost 1');
  expect(await why('huge')).toContain('too few nodes match');
  expect(await why('data')).toContain('labels do not match');
  await fleet.hub.client.patch(
    MemberCluster,
    { name: 'dear' },
    { type: 'merge', body: { metadata: { labels: { genomes: 'true' } } } },
  );
  expect((await fleet.reaches('data', 'Complete')).status.problem).toBeUndefined();
  expect(fleet.runsOf('data')).toEqual(['dear']);
});

test('a job that no member can run raises the Stuck alert', async () => {
  await fleet.submit('a', { placement: { regions: ['asia'] } });
  const job = await fleet.reaches('a', 'NoEligibleCluster');
  const alertsAfter = (ms: number) =>
    evaluateJobAlerts(job, { tasks: [], nowMs: fleet.hub.clock.now() + ms }).activeAlerts;
  expect(alertsAfter(0)).toEqual([]);
  expect(alertsAfter(600_000)).toMatchObject([{ on: 'Stuck', reason: 'NoEligibleCluster' }]);
});

test('a namespace that no member lists cannot use one', async () => {
  await fleet.hub.client.create(Namespace, { metadata: { name: 'other' } });
  const { metadata } = await fleet.submit('a', { placement: { clusters: ['cheap'] } }, 'other');
  const problem = await fleet.until(async () => (await fleet.hub.client.get(Job, metadata)).status.problem);
  expect(problem.message).toBe('no MemberCluster lists namespace other in spec.namespaces');
});

test("a placement does not escape the Pod Security level of the hub's namespace", async () => {
  await fleet.submit('a', { suspend: true });
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await fleet.hub.client.patch(
    Namespace,
    { name: 'default' },
    { type: 'merge', body: { metadata: { labels } } },
  );
  await change('a', { suspend: false });
  expect((await fleet.reaches('a', 'NoEligibleCluster')).status.problem?.message).toMatch(
    /the hub refuses.*restricted/,
  );
});

test('a member is skipped if it lacks a required ConfigMap, or has its own job of that name', async () => {
  await fleet.client('dear').create(ConfigMap, { metadata: { name: 'input' } });
  const own = await fleet
    .client('cheap')
    .create(Job, { metadata: { name: 'b' }, spec: { suspend: true, template: template() } });
  const envFrom = [{ configMapRef: { name: 'input' } }, { secretRef: { name: 'extra', optional: true } }];
  await fleet.submit('a', { template: template({ envFrom }) });
  await fleet.submit('b');
  for (const name of ['a', 'b']) {
    await fleet.reaches(name, 'Complete');
    expect(fleet.runsOf(name)).toEqual(['dear']);
  }
  expect((await fleet.job('b', 'cheap'))?.spec).toEqual(own.spec);
});

test('a batch/v1 Job with the annotation runs in a member, and its TTL deletes both', async () => {
  const metadata = { name: 'a', annotations: { 'gantry.dev/placement': '{"regions":["us"]}' } };
  await fleet.hub.client.create(BatchJob, {
    metadata,
    spec: { completions: 2, ttlSecondsAfterFinished: 5, template: template() },
  });
  await fleet.until(async () =>
    isConditionTrue((await fleet.hub.client.get(BatchJob, metadata)).status.conditions, 'Complete'),
  );
  expect(fleet.runsOf('a')).toEqual(['dear', 'dear']);
  await gone('a');
  expect((await fleet.client('dear').list(BatchJob)).items).toEqual([]);
});

test('suspension reaches the member, and the job resumes there', async () => {
  await fleet.submit('a', { ...wholeNode(100), suspend: true });
  expect((await fleet.reaches('a', 'Suspended')).status.dispatch?.cluster).toBeUndefined();
  for (const suspend of [false, true, false]) {
    await change('a', { suspend });
    await fleet.reaches('a', suspend ? 'Suspended' : 'Running');
  }
  expect(fleet.runsOf('a')).toEqual(['cheap', 'cheap']);
});

test('during a partition a job finishes in its member, and deletion and the TTL wait', async () => {
  await fleet.submit('a', { template: template({ seconds: 10 }), ttlSecondsAfterFinished: 2 });
  await fleet.submit('b', { template: template({ seconds: 1000 }) });
  await fleet.reaches('b', 'Running');
  fleet.partitioned.add('cheap');
  await fleet.hub.client.delete(Job, { name: 'b' });
  await fleet.hub.clock.advance(30_000);
  for (const name of ['a', 'b']) await fleet.reaches(name, 'MemberUnavailable');
  fleet.partitioned.clear();
  await fleet.reaches('a', 'Complete');
  for (const name of ['a', 'b']) await gone(name);
  expect(fleet.runsOf('a')).toEqual(['cheap']);
  expect((await fleet.client('cheap').list(Task)).items).toEqual([]);
});

test('a job that is deleted in its member fails, and does not run again', async () => {
  await fleet.submit('a', wholeNode(100));
  await fleet.reaches('a', 'Running');
  await fleet.client('cheap').delete(Job, { name: 'a' });
  expect(conditionOf((await fleet.reaches('a', 'Failed')).status.conditions, 'Failed')?.reason).toBe(
    'DeletedInMember',
  );
  expect(fleet.runsOf('a')).toEqual(['cheap']);
});

test('a restored hub adopts the jobs that started after the backup, and dispatches only the others', async () => {
  fleet.killHub();
  await fleet.submit('started', { ...wholeNode(100), runPolicy: 'AtMostOnce' });
  await fleet.submit('waiting', { ...wholeNode(1), placement: { clusters: ['cheap'] } });
  const backup = await fleet.backUpHub();
  fleet.restartHub();
  await fleet.reaches('started', 'Running');
  fleet.partitioned.add('cheap');
  await fleet.restoreHub(backup);
  await fleet.hub.clock.advance(20_000);
  expect(fleet.runsOf('started')).toEqual(['cheap']);
  expect((await fleet.job('started'))?.status.problem?.message).toContain(
    'may already run in member cluster cheap',
  );
  fleet.partitioned.clear();
  for (const name of ['started', 'waiting']) {
    await fleet.reaches(name, 'Complete');
    expect(fleet.runsOf(name)).toEqual(['cheap']);
  }
});

test('a job whose status cannot be written does not keep capacity from others', async () => {
  fleet.killHub();
  const { server } = fleet.hub;
  const handle = server.handle.bind(server);
  const refusing = vi
    .spyOn(server, 'handle')
    .mockImplementation((request) =>
      String(request.body).includes('"blocked"') && String(request.body).includes('"dispatch"')
        ? Promise.reject(new ApiError('Forbidden', 'denied by a webhook'))
        : handle(request),
    );
  for (const name of ['blocked', 'other'])
    await fleet.submit(name, { ...wholeNode(1), placement: { clusters: ['cheap'] } });
  fleet.restartHub();
  await fleet.reaches('other', 'Complete');
  expect(fleet.runsOf('blocked')).toEqual([]);
  refusing.mockRestore();
  await fleet.reaches('blocked', 'Complete');
});

test('a member that hangs does not delay the jobs of another', async () => {
  let hanging = 0;
  fleet.intercept = (target) => (target === 'cheap' ? () => new Promise(() => hanging++) : undefined);
  for (let index = 0; index < 20; index++) await fleet.submit(`stuck-${index}`);
  await fleet.submit('z', { placement: { clusters: ['dear'] } });
  await fleet.hub.clock.advance(2000);
  expect(fleet.runsOf('z')).toEqual(['dear']);
  expect(hanging).toBe(8);
});

test('removing a member needs force while it has jobs, revokes access, and leaves the jobs running', async () => {
  await fleet.submit('a', wholeNode(100));
  await fleet.reaches('a', 'Running');
  const member = fleet.client('cheap');
  await expect(removeMember(fleet.hub.client, { name: 'cheap', member, force: false })).rejects.toThrow(
    'default/a',
  );
  await removeMember(fleet.hub.client, { name: 'cheap', member, force: true });
  await fleet.reaches('a', 'MemberRemoved');
  await fleet.hub.client.delete(Job, { name: 'a' });
  await gone('a');
  expect((await fleet.job('a', 'cheap'))?.status.phase).toBe('Running');
  expect((await member.list(ServiceAccount, { labelSelector: 'gantry.dev/hub' })).items).toEqual([]);
});

test('the Ready condition of a member names the cause', async () => {
  const { client } = fleet.hub;
  const secret = (name: string) => ({ namespace: 'kube-system', name: `member-${name}` });
  fleet.intercept = (target) =>
    target === 'cheap' ? () => Promise.reject(new ApiError('Unauthorized', 'expired')) : undefined;
  expect((await memberBecomes('cheap', 'CredentialsRejected')).message).toContain('gantry member add cheap');
  const [binding] = (await fleet.client('cheap').list(RoleBinding, { namespace: 'default' })).items;
  await fleet.client('cheap').delete(RoleBinding, binding!.metadata);
  fleet.intercept = () => undefined;
  await memberBecomes('cheap', 'PermissionDenied');
  const { data } = await client.get(Secret, secret('dear'));
  await client.patch(Secret, secret('cheap'), { type: 'merge', body: { data } });
  await memberBecomes('cheap', 'WrongCluster');
  for (const field of ['exec', 'tokenFile']) {
    await client.delete(Secret, secret('cheap'));
    await memberBecomes('cheap', 'SecretNotFound');
    const kubeconfig = btoa(atob(data!['kubeconfig']!).replace('"token"', `"${field}"`));
    await client.create(Secret, { metadata: secret('cheap'), data: { kubeconfig } });
    expect((await memberBecomes('cheap', 'InvalidKubeconfig')).message).toContain(`may not set ${field}`);
  }
});

test('settings that the hub cannot honour are refused', async () => {
  await expect(fleet.submit('a', { queue: 'q' })).rejects.toThrow('spec.queue');
  await expect(fleet.submit('a', { type: 'Service' })).rejects.toThrow('only in a Batch job');
  await expect(fleet.submit('a', { placement: { clusters: ['A/b'] } })).rejects.toThrow(
    'spec.placement.clusters[0]',
  );
  await fleet.submit('a');
  await expect(change('a', { placement: null })).rejects.toThrow('spec.placement');
  await expect(change('a', { priorityClassName: 'production' })).rejects.toThrow('spec.priorityClassName');
  const metadata = { name: 'b', annotations: { 'gantry.dev/placement': 'eu' } };
  await expect(
    fleet.hub.client.create(BatchJob, { metadata, spec: { template: template() } }),
  ).rejects.toThrow('must be a JSON object');
});
