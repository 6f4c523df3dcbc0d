// @module-tag release
/** What a node does differently when it is root only in a user namespace and has no cgroup. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { agentComponentName } from '../../../cluster/component.ts';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';

/** The second layer deletes a file, hides a directory's content, and has a device and an owner that the user lacks. */
const layeredImage = `mkdir -p /tmp/image/one/bin /tmp/image/one/app /tmp/image/two/app; cd /tmp/image
cp /bin/busybox one/bin; chroot one /bin/busybox --install -s /bin
touch one/gone one/app/old two/.wh.gone two/app/.wh..wh..opq two/app/high two/app/low
chown 1516583083:70000 two/app/high; chown 999:998 two/app/low; mknod two/device c 1 5
umoci init --layout layout; umoci new --image layout:1
for layer in one two; do tar -cf $layer.tar --format=pax --sort=name -C $layer .; umoci raw add-layer --image layout:1 $layer.tar; done
skopeo --insecure-policy copy -q oci:layout:1 docker-archive:/tmp/layered.tar:layered:1; chmod 644 /tmp/layered.tar`;

/** Debian's runc and a current one differ in how they treat mount options and missing cgroups. */
const runcs = ['/usr/sbin/runc', '/opt/tools/bin/runc'];

describe.each(runcs)('a rootless node with %s', needs(...worldPrerequisites), (runc) => {
  let world: World;
  let laptop: Machine;
  const sh = (script: string): Promise<string> => laptop.user.sh(script);
  const create = (object: object): Promise<string> =>
    laptop.user.sh('kubectl create -f -', { input: JSON.stringify(object) });
  const inPod = (name: string, script: string): Promise<string> =>
    sh(`kubectl exec ${name} -- sh -ec ${shellQuoted(script)}`);
  const createPod = (name: string, spec: object, container: object = {}): Promise<string> => {
    const containers = [{ name, image: 'busybox', command: ['sleep', '9999'], ...container }];
    return create({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, labels: { name } },
      spec: { terminationGracePeriodSeconds: 0, containers, ...spec },
    });
  };
  const start: typeof createPod = async (name, spec, container) => {
    await createPod(name, spec, container);
    return sh(
      `kubectl wait pod/${name} --for=condition=Ready --timeout=180s || ! kubectl describe pod ${name} || exit 1`,
    );
  };
  const describes = (name: string, text: string) =>
    eventuallyPasses(async () => expect(await sh(`kubectl describe pod ${name}`)).toContain(text));
  const isGone = (command: string) =>
    eventually(
      `${command} has ended`,
      async () => !(await laptop.root.sh('ps -eo args=')).split('\n').includes(command),
    );
  const mounting = (name: string, mount: object = {}) => ({
    volumeMounts: [{ name, mountPath: `/${name}`, ...mount }],
  });

  beforeAll(async () => {
    world = await World.create();
    laptop = await world.add('laptop', 'home', { fromCheckout: true });
    await laptop.root.sh('cp -P /opt/tools/lib/libseccomp.so* /usr/local/lib; ldconfig');
    await laptop.root.sh(`ln -sf ${runc} /usr/local/sbin/runc; /usr/local/sbin/runc --version`);
    // Many laptops have such a /home, and a user namespace cannot clear its options.
    await laptop.root.sh(
      'mount --bind -o nosuid,nodev,noatime /home /home; mkdir -p /usr/local/ssl; chmod 700 /usr/local/ssl',
    );
    await sh('gantry up --nodes 1 --offline; kubectl config set-context --current --namespace kube-system');
  });
  afterAll(() => world.remove());

  it('says that its containers have no limits', async () => {
    expect(await sh('gantry describe node n1')).toContain('rootless containers without resource limits');
  });

  it('applies whiteouts, keeps owners and creates no devices', async () => {
    await laptop.root.sh(layeredImage);
    await sh('gantry image load /tmp/layered.tar');
    await start('layers', {}, { image: 'layered:1' });
    expect(await inPod('layers', 'test ! -e /gone; test ! -c /device; stat -c "%n %u:%g" /app/*')).toBe(
      '/app/high 65534:65534\n/app/low 999:998',
    );
    expect(await inPod('layers', 'rm -r /app; mkdir /app; ls /app')).toBe('');
    await start(
      'image-volume',
      { volumes: [{ name: 'image', image: { reference: 'layered:1' } }] },
      mounting('image'),
    );
    expect(await inPod('image-volume', 'ls /image/app')).toBe('high\nlow');
  });

  it('runs a container without an image, and gives a command a terminal', async () => {
    expect(await sh('mkdir work; cd work; echo uploaded >file; gantry run --cpu 0.1 -- cat file')).toContain(
      'uploaded',
    );
    expect(await sh('script -qec "kubectl exec -it layers -- tty" /dev/null')).toContain('/dev/pts/');
  });

  it("gives a privileged container the host's processes, devices and files, and kills all its processes", async () => {
    const volumes = [{ name: 'home', hostPath: { path: '/home/user/work' } }];
    await start(
      'host',
      { hostPID: true, hostIPC: true, volumes },
      { securityContext: { privileged: true }, ...mounting('home', { readOnly: true }) },
    );
    expect(await inPod('host', 'test -c /dev/net/tun; cat /home/file; ! touch /home/new')).toBe('uploaded');
    await inPod('host', 'setsid sleep 7777 >/dev/null 2>&1 &');
    await eventuallyPasses(async () => expect(await inPod('host', 'ps')).toMatch(/conmon.*sleep 7777/s));
    await sh('kubectl delete pod host');
    await isGone('sleep 7777');
  });

  it('refuses an ID that it lacks, and warns that tasks share their users', async () => {
    await createPod('high', { securityContext: { runAsUser: 1_000_660_000 } });
    await describes('high', 'has only the IDs up to 65536');
    const sysctls = [
      { name: 'net.ipv4.ping_group_range', value: '0 2147483647' },
      { name: 'kernel.shm_rmid_forced', value: '1' },
    ];
    await start('own-users', { hostUsers: false, securityContext: { sysctls } });
    await describes('own-users', 'SharedUserNamespace');
  });

  it('enforces a policy between its own tasks without br_netfilter, also if a task changes its routes', async () => {
    const { holder } = JSON.parse(await sh('cat .gantry/dev/namespaces.json'));
    await sh(
      `nsenter -t ${holder.pid} -U -m --preserve-credentials sh -c 'nsenter --net="$(echo /run/netns/*n1)" /sbin/sysctl -ew net.bridge.bridge-nf-call-iptables=0'`,
    );
    await start('server', {}, { command: ['httpd', '-f', '-h', '/etc'] });
    await start('client', {}, { securityContext: { capabilities: { add: ['NET_ADMIN'] } } });
    await sh('kubectl expose pod server --port 80');
    const address = await sh('kubectl get pod server -o jsonpath={.status.podIP}');
    const call = (host: string, from = 'client'): Promise<string> =>
      inPod(from, `nc -w 2 ${host} 80 -e echo && echo open || echo closed`);
    await eventuallyPasses(async () =>
      expect([await call(address), await call('server'), await call('server', 'server')]).toEqual([
        'open',
        'open',
        'open',
      ]),
    );
    await create({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'closed' },
      spec: { podSelector: { matchLabels: { name: 'server' } } },
    });
    await eventuallyPasses(async () => expect(await call(address)).toBe('closed'));
    await inPod('client', `ip route add ${address} dev eth0`);
    expect(await call(address)).toBe('closed');
  });

  it('pauses the writers of a volume for a copy, and resumes them', async () => {
    await create({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '100Mi' } } },
    });
    const claim = (claimName: string) => ({
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
    });
    const command = ['sh', '-c', 'while :; do echo >>/data/a; echo >>/data/z; done'];
    await start('writer', claim('data'), { command, ...mounting('data') });
    await sh('gantry volume clone data --as copy');
    await start('reader', claim('copy'), mounting('data'));
    const sizes = async (pod: string): Promise<number[]> =>
      (await inPod(pod, 'stat -c %s /data/a /data/z')).split('\n').map(Number);
    const [first = 0, last = 0] = await sizes('reader');
    expect(last).toBeGreaterThan(0);
    expect([0, 1]).toContain(first - last);
    expect((await sizes('writer'))[0]).toBeGreaterThan(first);
    await sh('kubectl delete pod writer');
  });

  it('evicts a task that overfills a volume', async () => {
    const command = ['sh', '-c', 'dd if=/dev/zero of=/small/file bs=1M count=4; sleep 9999'];
    await createPod(
      'filler',
      { volumes: [{ name: 'small', emptyDir: { sizeLimit: '1Mi' } }] },
      { command, ...mounting('small') },
    );
    await describes('filler', 'Evicted');
  });

  it('keeps and measures its tasks after its agent is killed', async () => {
    const { parts } = JSON.parse(await sh('cat .gantry/dev/parts.json'));
    await inPod('client', 'echo kept >/mark');
    await sh(`kill -9 ${parts[agentComponentName('n1')].pid}`);
    expect(await eventually('the agent answers', () => inPod('client', 'cat /mark'))).toBe('kept');
    await eventuallyPasses(async () => expect(await sh('gantry top pods')).toMatch(/client .* [1-9]\d*Mi/));
    expect(await sh('kubectl get events')).not.toContain('Sandbox');
  });

  it('leaves no process behind', async () => {
    await sh('gantry down --delete-volumes');
    await isGone('sleep 9999');
  });

  it('names the cause of a denied port and of a missing network if it runs plain processes', async () => {
    await sh(
      'gantry up --nodes 1 --driver unconfined; kubectl config set-context --current --namespace kube-system',
    );
    await createPod('declared', {}, { ports: [{ containerPort: 81 }] });
    await createPod('undeclared', {}, { command: ['httpd', '-f'] });
    const template = { spec: { hostNetwork: false, containers: [{ name: 'main', command: ['true'] }] } };
    await create({
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name: 'separate' },
      spec: { template },
    });
    const causes = {
      'pod/declared': 'permission to listen on port 81/TCP is denied',
      'pod/undeclared': 'ports below 1024 need',
      'job/separate': 'runs tasks as plain processes',
    };
    for (const [object, cause] of Object.entries(causes))
      await eventuallyPasses(async () => {
        const answer = (await laptop.user.try(`gantry why ${object}`)).stdout.replaceAll(/\s+/g, ' ');
        expect(answer).toContain(cause);
        expect(answer).not.toMatch(/Not known|already in use|--task-cidr/);
      });
    await sh('gantry down');
  });
});
