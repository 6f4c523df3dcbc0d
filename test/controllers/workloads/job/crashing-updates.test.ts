// @module-tag ci
/** Tests that tasks which are ready for a moment between crashes do not keep an update from being rolled back. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, type Task } from '../../../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { nextRecord, versionHealthOf } from '../../../../controllers/workloads/job/rollout-record.ts';
import { factsOf } from '../../../../controllers/workloads/job/task-facts.ts';
import { key, ServiceCluster } from '../release/service-cluster.ts';

let web: ServiceCluster;
beforeEach(async () => {
  web = await ServiceCluster.start('job');
});
afterEach(() => web.stop());

const now = (): number => web.line.cluster.clock.now();
const status = async () => (await web.client.get(Job, key)).status;
const isReverted = async () => isConditionTrue((await status()).conditions, 'Reverted');
const isUpFor20Seconds = (): boolean => now() % 120_000 < 20_000;

/** Returns the minutes until the condition holds. */
async function minutesUntil(condition: () => Promise<unknown>): Promise<number> {
  const startMs = now();
  await web.until(condition, 10_000);
  return (now() - startMs) / 60_000;
}

test.each([
  ['canary', { canary: 1 }],
  ['rolling', {}],
])('autoRevert undoes a %s update whose tasks keep crashing', async (_name, update) => {
  await web.deploy({ autoRevert: true, ...update });
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || isUpFor20Seconds();
  await web.setContainer({ image: 'v2' });
  expect(await minutesUntil(isReverted)).toBeLessThan(20);
  await web.until(async () => (await web.tasks()).every(({ spec }) => spec.containers[0]?.image === 'v1'));
});

test('autoRevert undoes a canary that never starts beside the task that it should replace', async () => {
  await web.deploy({ autoRevert: true, canary: 1 });
  await web.setContainer({ image: 'broken' });
  expect(await minutesUntil(isReverted)).toBeCloseTo(10, 0);
});

test('a rolling update is stuck although one of its tasks keeps recovering', async () => {
  await web.deploy({});
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || (spec.index === 0 && isUpFor20Seconds());
  await web.setContainer({ image: 'v2' });
  const isStuck = async () => conditionOf((await status()).conditions, 'Progressing')?.status === 'False';
  expect(await minutesUntil(isStuck)).toBeLessThan(13);
});

test('a canary is not blamed for an outage that hits the stable tasks too', async () => {
  await web.deploy({ autoRevert: true, canary: 1 });
  await web.setContainer({ image: 'v2' });
  const isTriedOut = async () =>
    conditionOf((await status()).conditions, 'Progressing')?.reason === 'CanariesReady';
  await web.until(isTriedOut);
  web.isReady = () => false;
  const endMs = now() + 15 * 60_000;
  await minutesUntil(async () => now() > endMs);
  expect(conditionOf((await status()).conditions, 'Progressing')?.message).toContain(
    'stable version is failing too',
  );
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || now() > endMs + 300_000;
  await minutesUntil(isTriedOut);
  expect([await isReverted(), (await status()).updatedReplicas]).toEqual([false, 1]);
});

test('a template with one crash during its rollout becomes the stable one after the deadline', async () => {
  await web.deploy({ autoRevert: true });
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || spec.index === 0;
  await web.setContainer({ image: 'v2' });
  await web.until(async () => (await status()).rollout?.updatedReady === 1);
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1';
  await web.until(async () => (await status()).rollout?.setbacks);
  web.isReady = () => true;
  const isStable = async () => (await status()).stableTemplate?.spec.containers[0]?.image === 'v2';
  expect(await minutesUntil(isStable)).toBeCloseTo(10, 0);
  expect((await status()).rollout).toBeUndefined();
});

test('an eviction while another task is starting is no setback, unlike a crash', async () => {
  await web.deploy({ autoRevert: true });
  web.isReady = ({ spec }) => spec.containers[0]?.image === 'v1' || spec.index === 0;
  await web.setContainer({ image: 'v2' });
  const newTasks = async () => (await web.tasks()).filter(({ spec }) => spec.containers[0]?.image === 'v2');
  const isStarting = (task: Task): boolean => task.status.phase === 'Running' && !web.isReady(task);
  await web.until(
    async () => (await status()).rollout?.updatedReady === 1 && (await newTasks()).some(isStarting),
  );
  const [job, tasks] = [await web.client.get(Job, key), await newTasks()];
  const setbacksAfter = (change: (task: Task) => Task) => {
    const changed = tasks.map((task) => (web.isReady(task) ? change(task) : task));
    const latest = versionHealthOf(factsOf(job, changed, now()));
    const counts = { readyReplicas: 3, updatedReplicas: 2, latest, older: versionHealthOf([]) };
    return nextRecord(job, counts, { isRestart: false, nowMs: now() }).record.setbacks?.count;
  };
  const deletionTimestamp = new Date(now()).toISOString();
  expect(
    setbacksAfter((task) => ({ ...task, metadata: { ...task.metadata, deletionTimestamp } })),
  ).toBeUndefined();
  expect(setbacksAfter((task) => ({ ...task, status: { ...task.status, conditions: [] } }))).toBe(1);
});
