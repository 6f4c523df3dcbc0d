/** Tests rollout and rollback of Deployments and StatefulSets on a real cluster with kubectl. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('deploy');
beforeAll(async () => {
  await cluster.up('--nodes', '1');
  await cluster.succeed('apply', '-f', 'manifests/17-deployment.yaml');
});
afterAll(() => cluster.remove());

const kubectl = async (command: string): Promise<string> => {
  const { exitCode, stdout, stderr } = await cluster.kubectl(...command.split(' '));
  if (exitCode !== 0) throw new Error(`kubectl ${command}: ${stdout}${stderr}`);
  return stdout;
};
const page = async (): Promise<string> =>
  (await cluster.succeed('exec', 'deploy/bakery', '--', 'wget', '-q', '-O', '-', 'http://127.0.0.1:8080'))
    .stdout;

it('a Deployment rolls out and records its revisions', async () => {
  expect(await kubectl('rollout status deploy/bakery --timeout=60s')).toContain('successfully rolled out');
  expect(await page()).toBe('wheat');
  await kubectl('set env deploy/bakery BREAD=rye');
  await kubectl('rollout status deploy/bakery --timeout=60s');
  expect(await page()).toBe('rye');
  expect(await kubectl('rollout history deploy/bakery')).toMatch(/^1 .*\n2 /m);
});

it('a revision that never becomes ready leaves the old pods running and can be rolled back', async () => {
  const containers = [{ name: 'httpd', image: 'missing', imagePullPolicy: 'Never' }];
  await kubectl(`patch deploy/bakery -p ${JSON.stringify({ spec: { template: { spec: { containers } } } })}`);
  const { exitCode } = await cluster.kubectl('rollout', 'status', 'deploy/bakery', '--timeout=4s');
  expect(exitCode).toBe(1);
  expect(await kubectl('get deploy bakery -o jsonpath={.status.availableReplicas}')).toBe('2');
  expect((await cluster.succeed('why', 'deploy/bakery')).stdout).toContain('bakery-');
  await kubectl('rollout undo deploy/bakery --to-revision=2');
  await kubectl('rollout status deploy/bakery --timeout=60s');
  expect(await page()).toBe('rye');
});

it('a StatefulSet pod keeps its name and data, even across a failed rollout', async () => {
  await cluster.succeed('apply', '-f', 'manifests/18-stateful-set.yaml');
  const isDone = (): Promise<string> => kubectl('rollout status sts/diary --timeout=60s');
  await isDone();
  const peer = 'exec diary-0 -- wget -qO- http://diary-2.diary:8080/pages';
  expect(await kubectl(peer)).toBe('diary-2 writes');
  const containers = [{ name: 'httpd', image: 'missing', imagePullPolicy: 'Never' }];
  await kubectl(`patch sts/diary -p ${JSON.stringify({ spec: { template: { spec: { containers } } } })}`);
  await kubectl('wait pod/diary-2 --for=jsonpath={.spec.containers[0].image}=missing --timeout=60s');
  expect((await cluster.kubectl('rollout', 'status', 'sts/diary', '--timeout=2s')).exitCode).toBe(1);
  expect(await kubectl('get sts diary -o jsonpath={.status.readyReplicas}')).toBe('2');
  await kubectl('rollout undo sts/diary');
  await isDone();
  expect(await kubectl(peer)).toBe('diary-2 writes\ndiary-2 writes');
});
