// @module-tag release
/** The quickstart on machines that forbid something, and the life cycle of a rootless cluster's namespaces. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import type { Account } from '../../kit/world/account.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';

const quickstart = 'gantry up --nodes 1 --timeout 3m -f /opt/gantry/manifests/quickstart.yaml';

/** Returns the output, with the warnings. */
async function runQuickstart(account: Account, prefix = ''): Promise<string> {
  const output = await account.sh(`${prefix} ${quickstart} 2>&1`);
  expect(output).toMatch(/web-0-0 +1\/1 +Running/);
  await account.sh(`${prefix} gantry down`);
  return output;
}

describe('a local cluster', needs(...worldPrerequisites), () => {
  let world: World;
  beforeAll(async () => {
    world = await World.create();
  });
  afterAll(() => world.remove());

  it('names each thing that an ordinary user lacks, with a command that provides it', async () => {
    const { root, user } = await world.add('lacking', 'home', { fromCheckout: true });
    await root.sh(': >/etc/subuid; : >/etc/subgid; chmod 600 /dev/net/tun; mv /usr/bin/conmon .');
    const followAdvice = (output: string, program: string) =>
      root.sh(new RegExp(`sudo (${program} .*)`).exec(output)![1]!);
    const plain = await runQuickstart(user);
    expect(plain).toMatch(/plain processes.*\n.*apt-get install .* conmon.*\n.*subordinate IDs/);
    await root.sh('mv conmon /usr/bin');
    await followAdvice(plain, 'usermod');
    const offline = await runQuickstart(user);
    expect(offline).toContain('in a user namespace, offline');
    await followAdvice(offline, 'chmod');
    expect(await runQuickstart(user)).toMatch(/in a user namespace$/m);
  });

  it('runs plain processes where neither root nor a user can create the namespaces', async () => {
    const { root, user } = await world.add('confined', 'home', { fromCheckout: true });
    expect(await runQuickstart(user, 'setpriv --no-new-privs')).toContain('does not allow user namespaces');
    expect(await runQuickstart(root, 'setpriv --bounding-set=-sys_admin,-net_admin')).toContain(
      "nodes share this machine's network",
    );
  });

  it('is not created with a kubeconfig that cannot be written, and is deleted despite one', async () => {
    const { user } = await world.add('kubeconfig', 'home', { fromCheckout: true });
    await expect(user.sh('KUBECONFIG=/etc/kubernetes/admin.conf gantry up')).rejects.toThrow('--kubeconfig');
    await user.sh('test ! -e .gantry/dev; gantry up --nodes 0; chmod a-w .kube');
    expect(await user.sh('gantry down 2>&1; test ! -e .gantry/dev')).toContain('cannot remove the context');
  });

  it("serves a tenant's Ingress at the printed URL, from a home behind a link and with a strict umask", async () => {
    const { user } = await world.add('linked', 'home', { fromCheckout: true });
    user.variables['GANTRY_HOME'] = '/home/user/link/g';
    const output = await user.sh(`mkdir real; ln -s real link; umask 077; gantry up --nodes 1 --timeout 3m
      kubectl create deployment web --image=busybox --dry-run=client -o yaml -- httpd -f -h /etc |
        sed 's/resources: {}/imagePullPolicy: Never/' >web.yaml
      gantry up -f web.yaml; kubectl create namespace team; kubectl -n team create -f web.yaml
      kubectl -n team create rolebinding edit --clusterrole=edit --user=tenant; gantry kubeconfig tenant >tenant`);
    expect(output).toContain('deployment.apps/web may still be starting');
    const [expose, url] = [
      'gantry expose deployment/web --port 80 --host a.localhost',
      'http://a.localhost:20080',
    ];
    expect(await user.sh(`KUBECONFIG=tenant ${expose} -n team`)).toContain(url);
    await eventually('the Ingress answers', () => user.sh(`curl -fsS ${url}/hostname`));
    await user.sh(expose);
    await eventually('only the first Ingress has the URL', async () => {
      const status = await user.sh('gantry status');
      return /team +ingress/.test(status) && !/default +ingress/.test(status);
    });
    await user.sh('gantry down');
  });

  it("without root, has etcd and node pools, and keeps other users' files after all its processes died", async () => {
    const { root, user } = await world.add('rootless', 'home', { fromCheckout: true });
    await user.write({
      'app.yaml': `
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers: [{name: db, image: busybox, imagePullPolicy: Never, command: [sleep, '9999'],
                volumeMounts: [{name: data, mountPath: /data}]}]`,
      'pool.yaml': `
apiVersion: gantry.dev/v1
kind: NodePool
metadata: {name: spare}
spec:
  min: 1
  max: 1
  template: {cpu: 1, memory: 1Gi}
  release: {command: [local-machine]}
  provision: {command: [local-machine]}`,
    });
    await user.sh(`gantry up --nodes 1 --etcd --timeout 3m -f app.yaml
      kubectl wait pod/db --for=condition=Ready --timeout=2m
      kubectl exec db -- sh -c 'echo kept >/data/row; chown -R 999 /data; chmod 700 /data'
      kubectl apply -f pool.yaml`);
    await eventually('the pool has a node', () => user.sh("kubectl get nodes | grep '^spare.* Ready'"));
    await expect(root.sh('GANTRY_HOME=/home/user/.gantry gantry down')).rejects.toThrow('without sudo');

    // The machine has its own PIDs, and its ordinary user runs nothing but the cluster.
    const killAll = () => root.try('kill -KILL $(ps -o pid= -u user)');
    await killAll();
    await user.sh('gantry up --timeout 3m');
    expect(await eventually('the Pod runs again', () => user.sh('kubectl exec db -- cat /data/row'))).toBe(
      'kept',
    );

    await killAll();
    const output = await user.sh('gantry down');
    expect(await root.sh('cat /home/user/.gantry/dev.volumes/*/*/row')).toBe('kept');
    await user.sh(output.split('\n').at(-1)!);
    expect(await user.sh('ls .gantry; ls .gantry/dev.volumes')).toBe('dev.volumes');
  });
});
