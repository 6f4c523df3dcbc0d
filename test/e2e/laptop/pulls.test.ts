// @module-tag release
/** Tests the pulls of an ordinary user's cluster while agents are killed and the network fails. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Diagnosis } from '../../../operations/why/diagnosis.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import type { Account } from '../../kit/world/account.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { worldLogin } from '../../kit/world/token-service.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';

describe('pulls on a laptop', { ...needs(...worldPrerequisites), timeout: 300_000 }, () => {
  const image = 'registry.test/private/busybox:1';
  let world: World;
  let laptop: Machine;
  let user: Account;

  beforeAll(async () => {
    world = await World.create();
    await world.startServers();
    await world.publish(image);
    laptop = await world.add('pulls', 'home');
    user = laptop.user;
    await user.sh('gantry up --nodes 3 --timeout 3m');
    await user.write({ '.docker/config.json': { auths: { 'registry.test': { auth: btoa(worldLogin) } } } });
  }, 300_000);
  afterAll(() => world.remove());

  function start(name: string, from: string, node = 'n1'): Promise<string> {
    const containers = [{ name, image: from, command: ['sleep', '3600'], imagePullPolicy: 'Always' }];
    const spec = { nodeSelector: { 'kubernetes.io/hostname': node }, containers };
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec });
    return user.sh('gantry apply -f -', { input });
  }
  const running = (pods: string) => user.sh(`gantry wait ${pods} --for=condition=Ready --timeout=2m`);
  const editNginx = (script: string) =>
    world.servers.machine.root.sh(`sed -i '${script}' /srv/nginx.conf; nginx -c /srv/nginx.conf -s reload`);
  const why = (name: string, cause: string): Promise<Diagnosis> =>
    eventuallyPasses(async () => {
      const diagnosis: Diagnosis = JSON.parse((await user.try(`gantry why pod/${name} -o json`)).stdout);
      expect(diagnosis.cause).toContain(cause);
      return diagnosis;
    }, 150_000);

  it('three nodes download a private layer once, although the downloading agent is killed', async () => {
    await editNginx('s|root /srv/registry;|& limit_rate_after 200k; limit_rate 1k;|');
    await start('first', image);
    await eventuallyPasses(() => user.sh("find .gantry/.layer-cache -name '*.part' -size +100k | grep ."));
    // The reload affects only later connections.
    await editNginx('s|limit_rate.*||');
    await start('second', image, 'n2');
    await start('third', image, 'n3');
    await eventuallyPasses(async () => expect(await user.sh('pgrep -cx flock')).toBe('2'));
    const { parts } = JSON.parse(await user.sh('cat .gantry/dev/parts.json'));
    await user.sh(`kill -KILL ${parts['node-n1'].pid}`);
    await running('pod/first pod/second pod/third');
    await eventuallyPasses(() => {
      const gets = world.servers
        .requests()
        .filter(({ host, method }) => host === 'blobs.test' && method === 'GET');
      // The configuration, the start of the layer, and its rest.
      expect(gets.map(({ status }) => status).sort()).toEqual([200, 200, 206]);
    });
    expect((await user.try(`grep -rlsF -e ${btoa(worldLogin)} -e ${worldLogin} .gantry`)).stdout).toBe('');
  });

  it('the next cluster downloads nothing', async () => {
    const before = world.servers.blobDownloads();
    await user.sh('gantry down; gantry up --nodes 1 --timeout 3m');
    await start('again', image);
    await running('pod/again');
    expect(world.servers.blobDownloads()).toEqual(before);
  });

  it("a plain registry on the laptop's localhost serves its own names, but no other registry's redirect", async () => {
    const storage = { filesystem: { rootdirectory: 'registry' } };
    await user.write({ 'registry.json': { version: '0.1', http: { addr: '127.0.0.1:5000' }, storage } });
    await user.background('exec docker-registry serve registry.json');
    await eventuallyPasses(() =>
      user.sh(`skopeo copy --dest-tls-verify=false docker://${image} docker://localhost:5000/own:1`),
    );
    await start('own', 'localhost:5000/own:1');
    await running('pod/own');
    await editNginx(
      's|location / { proxy_pass http://127|location /v2/own { return 307 http://localhost:5000$uri; } &|',
    );
    await start('redirected', 'registry.test/own:1');
    await why('redirected', 'localhost:5000 refuses connections');
  });

  it("'gantry why' tells a wrong host, a wrong tag and a rate limit apart", async () => {
    await editNginx('s|location / { proxy_pass http://127|location /v2/limited { return 429; } &|');
    await start('host', 'regsitry.test/busybox:1');
    await start('tag', `${image}0`);
    await start('limit', 'registry.test/limited:1');
    await why('host', 'DNS has no address for regsitry.test');
    await why('tag', 'the registry has no such image');
    expect((await why('limit', 'rate limit')).remedies[0]?.command).toBe('docker login registry.test');
  });

  it("'gantry why' and 'gantry doctor --test' notice a lost route and lost DNS", async () => {
    onTestFinished(async () => void (await laptop.root.try('ip rule del dport 443; ip rule del dport 53')));
    await laptop.root.sh('ip rule add dport 443 unreachable');
    await start('route', image);
    await why('route', 'no working route leads to registry.test');
    await laptop.root.sh('ip rule add dport 53 unreachable');
    await start('dns', 'nginx:1.27');
    await why('dns', 'no DNS server resolves registry-1.docker.io');
    expect((await user.try('gantry doctor --test')).stdout).toMatch(
      /outbound +FAILURE +node n1: a pull fails: no DNS/,
    );
  });

  it("in an offline cluster, the command that 'gantry why' suggests starts the task", async () => {
    await user.sh('gantry delete pod redirected host tag limit route dns; gantry up --offline --timeout 3m');
    await start('offline', image);
    const { remedies } = await why('offline', 'the cluster is offline');
    expect(remedies[0]?.command).toBe(`gantry image copy ${image}`);
    await user.sh(remedies[0]!.command);
    await running('pod/offline');
  });
});
