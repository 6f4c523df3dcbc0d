// @module-tag ci
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BatchJob, Job, Namespace, RuntimeClass, Task } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { Draft } from '../../../../client/client.ts';
import { TestFleet, template } from './test-fleet.ts';

let fleet: TestFleet;

beforeEach(async () => {
  fleet = await TestFleet.start({ cheap: {}, dear: { cost: 2 } });
});
afterEach(() => fleet.stop());

const label = (labels: object) =>
  fleet.hub.client.patch(Namespace, { name: 'default' }, { type: 'merge', body: { metadata: { labels } } });

/** Submits a Gantry Job and a batch/v1 Job, and returns the specs of their tasks in the member. */
async function runBothKinds(member: string): Promise<Task['spec'][]> {
  await fleet.submit('a');
  const metadata = { name: 'b', annotations: { 'gantry.dev/placement': '{}' } };
  await fleet.hub.client.create(BatchJob, { metadata, spec: { template: template() } });
  await fleet.until(() => ['a', 'b'].every((name) => fleet.runsOf(name).length > 0));
  return (await fleet.client(member).list(Task)).items.map(({ spec }) => spec);
}

test("jobs get the RuntimeClass of the hub's namespace, and skip a member that lacks it", async () => {
  for (const cluster of ['hub', 'dear'])
    await fleet.client(cluster).create(RuntimeClass, { metadata: { name: 'sandbox' }, handler: cluster });
  await label({ 'gantry.dev/runtime-class': 'sandbox' });
  const expected = { runtimeClassName: 'sandbox', runtimeHandler: 'dear' };
  expect(await runBothKinds('dear')).toMatchObject([expected, expected]);
});

test("jobs stay off the member's host network if the hub's namespace forbids it", async () => {
  await label({ 'gantry.dev/host-network': 'forbid' });
  expect(await runBothKinds('cheap')).toMatchObject([{ hostNetwork: false }, { hostNetwork: false }]);
});

test("the hub checks the template of a job's batch/v1 owner, which is the one that it sends", async () => {
  const {
    metadata: { name, uid },
  } = await fleet.hub.client.create(BatchJob, {
    metadata: { name: 'a' },
    spec: { managedBy: 'example.com/other', template: template({ securityContext: { privileged: true } }) },
  });
  await fleet.hub.client.create(Job, {
    metadata: {
      name,
      ownerReferences: [{ apiVersion: 'batch/v1', kind: 'Job', name, uid, controller: true }],
    },
    spec: { placement: {}, template: template() },
  } as Draft<Job>);
  expect((await fleet.reaches('a', 'NoEligibleCluster')).status.problem?.message).toMatch(
    /the hub refuses.*privileged/,
  );
});

test('a job reports that a webhook of the hub is down, and runs when it is back', async () => {
  fleet.intercept =
    () =>
    ({ verb, resource }, proceed) =>
      verb === 'create' && resource?.kind === Task.kind
        ? Promise.reject(new ApiError('InternalError', 'failed calling webhook'))
        : proceed();
  await fleet.submit('a');
  expect((await fleet.reaches('a', 'NoEligibleCluster')).status.problem?.message).toContain('webhook');
  fleet.intercept = () => undefined;
  await fleet.reaches('a', 'Complete');
});
