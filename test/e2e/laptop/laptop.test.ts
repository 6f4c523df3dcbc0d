// @module-tag ci
/** A new user's first steps with default flags, on a laptop behind NAT. Each test continues from those before it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import type { Machine } from '../../kit/world/machine.ts';
import { worldLogin } from '../../kit/world/token-service.ts';
import { World, worldPrerequisites } from '../../kit/world/world.ts';
import {
  answerOf,
  clientPolicy,
  database,
  developmentCompose,
  productionCompose,
  projectFiles,
} from './project-files.ts';

const welcome = 'Welcome to nginx!';

/** Prints the settings that would make the laptop a router. */
const forwarding = 'sysctl net.ipv4.ip_forward net.ipv4.conf.eth0.forwarding net.ipv6.conf.all.forwarding';

/**
 * Prints what a cluster could leave behind. `ip netns` mounts its own directory once, and never unmounts it. The cache
 * of local builds belongs to no cluster.
 */
const machineState = `${forwarding}; ip -brief link; ip route; ip -6 route; ip rule; ip netns; nft list ruleset
ss -Hlntu; ps -eo comm=; findmnt -rno TARGET | grep -vx /run/netns
find /run/gantry /run/user/1000/gantry -mindepth 1 2>/dev/null || true
find /home /tmp /var/tmp /run -path '*/.cache/gantry/build' -prune -o -uid +99999 -print`;

describe('a laptop', needs(...worldPrerequisites, program('initdb')), () => {
  let world: World;

  beforeAll(async () => {
    world = await World.create();
    await world.startServers();
    await world.publish('nginx:latest', 'postgres:16', 'node:26-slim');
  });
  afterAll(() => world.remove());

  describe.each([
    { account: 'root', ingressPort: '' },
    { account: 'user', ingressPort: ':20080' },
  ] as const)('as $account', ({ account, ingressPort }) => {
    let laptop: Machine;
    let stateBefore: string;

    const sh = (script: string, input = ''): Promise<string> => laptop[account].sh(script, { input });
    const curl = 'curl -fsS --max-time 5';
    const inClient = (command: string): Promise<string> => sh(`kubectl exec client -- ${command}`);
    const visit = (url: string): Promise<string> => eventually(`${url} answers`, () => sh(`${curl} ${url}`));
    const visitInside = (url: string): Promise<string> =>
      eventually(`${url} answers a Pod`, () => inClient(`${curl} ${url}`));
    const deploy = (name: string, flags: string): Promise<string> =>
      sh(
        `kubectl create deployment ${name} ${flags}; kubectl rollout status deployment/${name} --timeout=200s`,
      );

    beforeAll(async () => {
      laptop = await world.add(`laptop-${account}`, 'home');
      stateBefore = await laptop.root.sh(machineState);
    });

    it('starts three nodes, sends nothing to the internet, and does not become a router', async () => {
      await world.network.onRouter(`nft 'table ip of_${account} {
      chain laptop { type filter hook prerouting priority 0; ip saddr ${laptop.address} counter; }
    }'`);
      await sh('gantry up');
      expect((await sh('kubectl get nodes')).match(/\bReady\b/g)).toHaveLength(3);
      expect(await world.network.onRouter(`nft list table ip of_${account}`)).toContain('packets 0 ');
      expect(await laptop.root.sh(forwarding)).not.toContain('= 1');
    });

    it('runs a public image on port 80 with two users, and downloads it once for all nodes', async () => {
      const earlier = world.servers.blobDownloads().length;
      await deploy('web', '--image=nginx --port=80 --replicas=3');
      const nodes = await sh('kubectl get pods -o jsonpath={..nodeName}');
      expect(new Set(nodes.split(' ')).size).toBeGreaterThan(1);
      await eventuallyPasses(async () =>
        expect(await sh('kubectl exec deployment/web -- ps')).toMatch(
          /root .*nginx: master.*\n.*nginx .*nginx: worker/s,
        ),
      );
      // The image has a configuration and one layer.
      expect(world.servers.blobDownloads()).toHaveLength(earlier + 2);
    });

    it('lets a Pod call a Service and an outside API by name', async () => {
      await sh(`kubectl expose deployment web; kubectl run client --image=nginx
      kubectl wait pod/client --for=condition=Ready --timeout=200s`);
      expect(await visitInside('http://web')).toBe(welcome);
      expect(await visitInside('https://www.test/address')).toBe(laptop.publicAddress);
      for (const address of (await sh('kubectl get pods -l app=web -o jsonpath={..podIP}')).split(' '))
        expect(await visitInside(`http://${address}`)).toBe(welcome);
    });

    it('serves an Ingress at the URL that it prints', async () => {
      const url = `http://web.localhost${ingressPort}`;
      expect((await sh('gantry expose service/web --host web.localhost')).split(/\s+/)).toContain(url);
      expect(await visit(url)).toBe(welcome);
    });

    it("serves a LoadBalancer on localhost, and not on the laptop's other addresses", async () => {
      await sh(
        'kubectl expose deployment web --name=public --type=LoadBalancer --port=8080 --target-port=80',
      );
      expect(await visit('http://localhost:8080')).toBe(welcome);
      await expect(world.network.onRouter(`${curl} http://${laptop.address}:8080`)).rejects.toThrow(
        'Failed to connect',
      );
    });

    const query = (sql: string): Promise<string> =>
      sh(`kubectl exec db-0 -- psql postgres://postgres:example@db -Atc '${sql}'`);

    it("keeps PostgreSQL's data on a claim when its Pod is replaced", async () => {
      await sh('gantry apply --wait -f -', database);
      await eventually('the table exists', () =>
        query('create table if not exists notes as select 42 as answer'),
      );
      expect(await sh('kubectl exec db-0 -- stat -c %U /var/lib/postgresql/data/PG_VERSION')).toBe(
        'postgres',
      );
      await sh('kubectl delete pod db-0');
      expect(await eventually('the new Pod answers', () => query('table notes'))).toBe('42');
    });

    it('builds and deploys an application from a hosted repository', async () => {
      await laptop[account].write({ ...projectFiles('shop'), 'shop/compose.yaml': productionCompose });
      const repository = `https://git.test/${account}/shop.git`;
      await sh(`cd shop; git init; git add .; git commit -m First; git push ${repository} main`);
      const url = `http://shop.localhost${ingressPort}`;
      expect((await sh(`gantry app create shop --git ${repository}`)).split(/\s+/)).toContain(url);
      expect(await visit(url)).toBe(answerOf('shop'));
    });

    describe('further steps', { tags: ['release'] }, () => {
      it('enforces a network policy, also for outside addresses', async () => {
        const targets = ['web 80', 'db 5432', 'www.test 80'];
        const reachable = (): Promise<boolean[]> =>
          Promise.all(
            targets.map((target) =>
              inClient(`nc -w 3 ${target} -e true`).then(
                () => true,
                () => false,
              ),
            ),
          );
        await sh('kubectl apply -f -', clientPolicy);
        await eventuallyPasses(async () => expect(await reachable()).toEqual([true, false, false]));
        await sh('kubectl delete networkpolicy client');
        await eventuallyPasses(async () => expect(await reachable()).toEqual([true, true, true]));
      });

      it('installs and tests the chart of `helm create`', needs(program('helm')), async () => {
        await world.publish('nginx:1.16.0', 'busybox:latest');
        await sh('helm create chart; helm install chart ./chart --wait --timeout 200s');
        expect(await visitInside('http://chart')).toBe(welcome);
        expect(await sh('helm test chart --timeout 200s')).toMatch(/Phase:\s+Succeeded/);
        await sh('helm uninstall chart');
      });

      it.each(['local', 'cluster'])('runs the image of a %s build with downloads', async (builder) => {
        const name = `${builder}build`;
        await laptop[account].write(projectFiles(name));
        await sh(`GANTRY_BUILDER=${builder} gantry build -t ${name}:1 ${name}`);
        await deploy(name, `--image=${name}:1 --port=3000`);
        await sh(`kubectl expose deployment ${name}`);
        expect(await visitInside(`http://${name}:3000`)).toBe(answerOf(name));
        await sh(`kubectl delete deployment,service ${name}`);
      });

      it('runs a Compose project with a build, a bind mount and published ports', async () => {
        const files = { 'blog/compose.yaml': developmentCompose, 'blog/public/index.html': 'first post' };
        await laptop[account].write({ ...projectFiles('blog'), ...files });
        expect(await sh('cd blog; gantry up -f compose.yaml')).toContain('localhost:8081');
        expect(await visit('http://localhost:8081')).toBe('first post');
        expect(await visit('http://localhost:3000')).toBe(answerOf('blog'));
        const inFront = `cd blog; gantry exec job/front -- ${curl}`;
        expect(await sh(`${inFront} http://api:3000`)).toBe(answerOf('blog'));
        expect(await sh(`${inFront} https://www.test/address`)).toBe(laptop.publicAddress);
        await sh('cd blog; gantry delete -f compose.yaml');
      });

      it('pulls a private image once the user has logged in', async () => {
        const image = 'registry.test/private/nginx:1';
        await world.publish(image);
        await sh(`kubectl run denied --image=${image}`);
        await eventuallyPasses(async () =>
          expect((await laptop[account].try('gantry why pod/denied')).stdout).toContain('docker login'),
        );
        await laptop[account].write({
          '.docker/config.json': { auths: { 'registry.test': { auth: btoa(worldLogin) } } },
        });
        await deploy('private', `--image=${image}`);
        await sh('kubectl delete pod/denied deployment/private');
      });

      it('has its data, its URLs and the internet again after a stop', async () => {
        await sh('gantry down --keep-data; gantry up');
        expect(await eventually('PostgreSQL answers', () => query('table notes'))).toBe('42');
        expect(await visit(`http://shop.localhost${ingressPort}`)).toBe(answerOf('shop'));
        const call = () => sh(`kubectl exec deployment/web -- ${curl} https://www.test/address`);
        expect(await eventually('a Pod reaches the internet', call)).toBe(laptop.publicAddress);
      });
    });

    it('leaves no process, interface, rule, mount or file of another user after `down`', async () => {
      await sh('gantry down --delete-volumes');
      expect(await laptop.root.sh(machineState)).toBe(stateBefore);
      expect(await sh('ls --ignore=cache .gantry*')).toBe('');
    });

    it('downloads no layer again for the next cluster', { tags: ['release'] }, async () => {
      const downloads = world.servers.blobDownloads();
      await sh('gantry up --nodes 1');
      await deploy('web', '--image=nginx');
      expect(world.servers.blobDownloads()).toEqual(downloads);
      await sh('gantry down');
    });
  });
});
