/** Tests DaemonSets, Deployments, StatefulSets and batch/v1 Jobs with kubectl, on one real cluster. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { indexFailureCountAnnotation } from '../../../api/kinds/jobs/job-labels.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { eventually, eventuallyPasses, patience } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';

export function workloadsSuite(cluster: LocalCluster): void {
  const kubectl = async (command: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await cluster.kubectl(...command.split(' '));
    if (exitCode !== 0) throw new Error(`kubectl ${command}: ${stdout}${stderr}`);
    return stdout;
  };

  // These tests come first, so that the drain has no other pods to evict. They leave n2 cordoned.
  describe('on every node', () => {
    beforeAll(() => cluster.succeed('apply', '-f', 'manifests/19-daemon-set.yaml'));
    afterAll(() => cluster.succeed('delete', 'ds/lighthouse'));

    const nodes = async (): Promise<string[]> =>
      (await kubectl('get pods -l app=lighthouse -o jsonpath={.items[*].spec.nodeName}')).split(' ').sort();

    it('a DaemonSet runs a pod on every node, rolls out and survives a drain', async () => {
      await kubectl('rollout status ds/lighthouse --timeout=180s');
      expect(await nodes()).toEqual(['n1', 'n2']);
      await kubectl('set env ds/lighthouse LAMP=on');
      await kubectl('rollout status ds/lighthouse --timeout=180s');
      await kubectl('drain n2 --ignore-daemonsets --timeout=180s');
      expect((await cluster.succeed('drain', 'n2')).stdout).toMatch(
        /^node\/n2 drained; tasks of PerNode jobs remain: workloads\/lighthouse-\d-\d$/m,
      );
      // The old pods take a second to terminate.
      await expect.poll(nodes, patience).toEqual(['n1', 'n2']);
    });

    it('kubectl debug gives a pod the processes and files of a node, even a cordoned one', async () => {
      await kubectl('cordon n2');
      const debug = `debug node/n2 --image=busybox --image-pull-policy=Never --profile=general -- ls /host${process.cwd()} /proc/${process.pid}/stat`;
      await expect(kubectl(debug)).rejects.toThrow('spec.hostPID: must not be true');
      const [pod] = /node-debugger-\S+/.exec(await kubectl(`-n kube-system ${debug}`)) ?? [];
      await kubectl(`-n kube-system wait pod/${pod} --for=jsonpath={.status.phase}=Succeeded --timeout=180s`);
      expect(await kubectl(`-n kube-system logs ${pod}`)).toContain('package.json');
    });
  });

  describe('rollouts', () => {
    beforeAll(() => cluster.succeed('apply', '-f', 'manifests/17-deployment.yaml'));
    afterAll(() => cluster.succeed('delete', 'deployments,statefulsets', '--all'));

    const page = async (): Promise<string> =>
      (await cluster.succeed('exec', 'deploy/bakery', '--', 'wget', '-q', '-O', '-', 'http://127.0.0.1:8080'))
        .stdout;

    it('a Deployment rolls out and records its revisions', async () => {
      expect(await kubectl('rollout status deploy/bakery --timeout=180s')).toContain(
        'successfully rolled out',
      );
      expect(await page()).toBe('wheat');
      await kubectl('set env deploy/bakery BREAD=rye');
      await kubectl('rollout status deploy/bakery --timeout=180s');
      expect(await page()).toBe('rye');
      expect(await kubectl('rollout history deploy/bakery')).toMatch(/^1 .*\n2 /m);
    });

    it('a revision that never becomes ready leaves the old pods running and can be rolled back', async () => {
      const containers = [{ name: 'httpd', image: 'missing', imagePullPolicy: 'Never' }];
      await kubectl(
        `patch deploy/bakery -p ${JSON.stringify({ spec: { template: { spec: { containers } } } })}`,
      );
      const { exitCode } = await cluster.kubectl('rollout', 'status', 'deploy/bakery', '--timeout=4s');
      expect(exitCode).toBe(1);
      expect(await kubectl('get deploy bakery -o jsonpath={.status.availableReplicas}')).toBe('2');
      expect((await cluster.succeed('why', 'deploy/bakery')).stdout).toContain('bakery-');
      await kubectl('rollout undo deploy/bakery --to-revision=2');
      await kubectl('rollout status deploy/bakery --timeout=180s');
      expect(await page()).toBe('rye');
    });

    it('a StatefulSet pod keeps its name and data, even across a failed rollout', async () => {
      await cluster.succeed('apply', '-f', 'manifests/18-stateful-set.yaml');
      const isDone = (): Promise<string> => kubectl('rollout status sts/diary --timeout=180s');
      await isDone();
      const peer = 'exec diary-0 -- wget -qO- http://diary-2.diary:8080/pages';
      await eventuallyPasses(async () => {
        expect(await kubectl(peer)).toBe('diary-2 writes');
      });
      const containers = [{ name: 'httpd', image: 'missing', imagePullPolicy: 'Never' }];
      await kubectl(`patch sts/diary -p ${JSON.stringify({ spec: { template: { spec: { containers } } } })}`);
      await kubectl('wait pod/diary-2 --for=jsonpath={.spec.containers[0].image}=missing --timeout=180s');
      expect((await cluster.kubectl('rollout', 'status', 'sts/diary', '--timeout=2s')).exitCode).toBe(1);
      expect(await kubectl('get sts diary -o jsonpath={.status.readyReplicas}')).toBe('2');
      await kubectl('rollout undo sts/diary');
      // The update waits for the broken pod. Its replacement has the old template only once the job has that.
      await kubectl('wait gj/diary --for=jsonpath={.status.updatedReplicas}=2 --timeout=180s');
      await kubectl('delete pod diary-2');
      await isDone();
      await eventuallyPasses(async () => {
        expect(await kubectl(peer)).toBe('diary-2 writes\ndiary-2 writes');
      });
    });
  });

  describe('a host port on a named node', () => {
    const inSystem = (command: string): Promise<string> => kubectl(`-n kube-system ${command}`);
    const ports = [{ containerPort: 8080, hostPort: 21017 }];
    const containers = [{ name: 'main', image: 'busybox', command: ['httpd', '-f', '-p', '8080'], ports }];
    const spec = { nodeName: 'n1', terminationGracePeriodSeconds: 1, containers };
    const labels = { app: 'rival' };
    const create = (object: object): Promise<unknown> =>
      cluster.gantry(['apply', '-n', 'kube-system', '-f', '-'], { input: JSON.stringify(object) });
    const read = async (name: string): Promise<Task> => JSON.parse(await inSystem(`get ${name} -o json`));

    it('is held by a Pod that does not change while it is idle', async () => {
      const holder = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'holder' }, spec };
      expect(await create(holder)).toMatchObject({ exitCode: 0 });
      await inSystem('wait pod/holder --for=condition=Ready --timeout=180s');
      const before = await read('pod/holder');
      await eventually('the agent reports a field that the Pod hides', async () => {
        const { status } = await read('task/holder');
        return status.listeningPorts ?? status.usage;
      });
      expect(await read('pod/holder')).toEqual(before);
    });

    it('makes a StatefulSet recreate its pod until the port is free', async () => {
      const rival = {
        apiVersion: 'apps/v1',
        kind: 'StatefulSet',
        metadata: { name: 'rival' },
        spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
      };
      expect(await create(rival)).toMatchObject({ exitCode: 0 });
      await eventually('the second pod is rejected too', async () => {
        const { metadata, status } = await read('pod/rival-0');
        return metadata.annotations?.[indexFailureCountAnnotation] && status.reason === 'NodePorts';
      });
      await inSystem('delete pod holder');
      await inSystem('rollout status sts/rival --timeout=180s');
    });
  });

  describe('batch', () => {
    it('a Job passes each pod its index, and their logs remain after completion', async () => {
      await kubectl('apply -f manifests/20-kubernetes-jobs.yaml');
      await kubectl('wait job/harvest --for=condition=Complete --timeout=180s');
      expect(await kubectl('get job harvest')).toMatch(/^harvest +Complete +3\/3 /m);
      const logs = await kubectl('logs -l job-name=harvest --prefix=false');
      expect(logs.trim().split('\n').sort()).toEqual([0, 1, 2].map((row) => `harvest-${row} has row ${row}`));
      expect(await kubectl('logs job/harvest')).toContain('has row');
    });

    it('a Job can be created manually from a CronJob', async () => {
      await kubectl('create job now --from=cronjob/weeding');
      await kubectl('wait job/now --for=condition=Complete --timeout=180s');
      expect(await kubectl('logs job/now')).toBe('done');
      await kubectl('delete job now');
      const pods = () => kubectl('get pods -l job-name=now -o name');
      await eventually('its pods go with it', async () => (await pods()) === '');
    });
  });
}
