/** Tests rollout and drain of a DaemonSet on a real cluster with kubectl. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patience } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('daemons');
beforeAll(async () => {
  await cluster.up('--nodes', '2');
  await cluster.succeed('apply', '-f', 'manifests/19-daemon-set.yaml');
});
afterAll(() => cluster.remove());

const kubectl = async (command: string): Promise<string> => {
  const { exitCode, stdout, stderr } = await cluster.kubectl(...command.split(' '));
  if (exitCode !== 0) throw new Error(`kubectl ${command}: ${stdout}${stderr}`);
  return stdout;
};
const nodes = async (): Promise<string[]> =>
  (await kubectl('get pods -l app=lighthouse -o jsonpath={.items[*].spec.nodeName}')).split(' ').sort();

it('a DaemonSet runs a pod on every node, rolls out and survives a drain', async () => {
  await kubectl('rollout status ds/lighthouse --timeout=60s');
  expect(await nodes()).toEqual(['n1', 'n2']);
  await kubectl('set env ds/lighthouse LAMP=on');
  await kubectl('rollout status ds/lighthouse --timeout=60s');
  await kubectl('drain n2 --ignore-daemonsets --timeout=60s');
  expect((await cluster.succeed('drain', 'n2')).stdout).toMatch(
    /^node\/n2 drained; tasks of PerNode jobs remain: default\/lighthouse-\d-\d$/m,
  );
  // The old pods take a second to terminate.
  await expect.poll(nodes, patience).toEqual(['n1', 'n2']);
});

it('kubectl debug gives a pod the processes and files of a node, even a cordoned one', async () => {
  await kubectl('cordon n2');
  const debug = `debug node/n2 --image=busybox --image-pull-policy=Never --profile=general -- ls /host${process.cwd()} /proc/${process.pid}/stat`;
  await expect(kubectl(debug)).rejects.toThrow('spec.hostPID: must not be true');
  const [pod] = /node-debugger-\S+/.exec(await kubectl(`-n kube-system ${debug}`)) ?? [];
  await kubectl(`-n kube-system wait pod/${pod} --for=jsonpath={.status.phase}=Succeeded --timeout=60s`);
  expect(await kubectl(`-n kube-system logs ${pod}`)).toContain('package.json');
});
