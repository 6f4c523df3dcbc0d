// @module-tag release
/** Builds on machines that reach the web only through a proxy with a password, and whose CA no base image has. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import type { Account } from '../kit/world/account.ts';
import type { Machine } from '../kit/world/machine.ts';
import { serversAddress } from '../kit/world/network.ts';
import { worldLogin } from '../kit/world/token-service.ts';
import { World, worldPrerequisites } from '../kit/world/world.ts';

const prerequisites = needs(...worldPrerequisites, program('buildah'));
const page = 'hello from www.test';
/** Only the node knows the mirror of this registry, and its login. */
const mirrored = 'FROM mirrored.test/busybox:1\nRUN rm -r /etc/ssl\n';
const download = `RUN mkdir /www && chown 101:102 /www
USER 101:102
RUN curl -fsS https://www.test/ >/www/index.html
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
`;
const registries = {
  mirrors: { 'mirrored.test': { endpoint: ['https://registry.test'], rewrite: { '^(.*)$': 'private/$1' } } },
  configs: { 'registry.test': { auth: { auth: btoa(worldLogin) } } },
};
const withRegistries = '--agent-flag registries=/etc/registries.yaml';
const buildInCluster = 'GANTRY_BUILDER=cluster gantry build -t shop:1 shop 2>&1';

async function machineBehindProxy(world: World, name: string): Promise<Machine> {
  await world.startServers();
  await world.publish('registry.test/private/busybox:1', 'tools/busybox:1', 'other/busybox:1');
  const machine = await world.add(name, 'home', { fromCheckout: true });
  await machine.root.write({
    '/etc/registries.yaml': registries,
    'proxy.conf': `Port 3128\nListen 0.0.0.0\nBasicAuth alice s3cret\nUpstream http ${serversAddress}:3128\n`,
  });
  await machine.root.sh(`tinyproxy -c proxy.conf
    install -D /etc/ssl/certs/ca-certificates.crt /usr/local/share/ca-certificates/company/root.crt`);
  await world.servers.machine.root.sh(
    `nft 'add table inet web; add chain inet web in { type filter hook input priority 0; iif != lo tcp dport { 80, 443 } reject with tcp reset; }'`,
  );
  return machine;
}

async function prepare(account: Account, proxyHost: string): Promise<void> {
  const url = `http://alice:s3cret@${proxyHost}:3128`;
  Object.assign(account.variables, { https_proxy: url, http_proxy: url });
  await account.write({
    'shop/Dockerfile': mirrored + download,
    'shop/compose.yaml': { services: { web: { build: '.', expose: [8080] } } },
  });
}

async function deployFromGit(account: Account): Promise<string> {
  await account.sh(`cd shop; git init -q; git add .; git commit -qm first; git push -q https://git.test/shop.git main
    gantry app create shop --git https://git.test/shop.git`);
  return account.sh('gantry exec job/web -- cat /www/index.html');
}

describe.each(['user', 'root'] as const)(
  'a local cluster of %s behind a proxy on localhost',
  prerequisites,
  (who) => {
    let world: World;
    let machine: Machine;
    let account: Account;

    beforeAll(async () => {
      world = await World.create();
      machine = await machineBehindProxy(world, 'laptop');
      account = machine[who];
      await prepare(account, '127.0.0.1');
      await account.sh(`gantry up --nodes 1 ${withRegistries}`);
    });
    afterAll(() => world?.remove());

    it("builds with the node's mirror, login, proxy and CA, and leaves none of them in the image", async () => {
      expect(await account.sh(buildInCluster)).not.toContain('Warning');
      expect(await account.sh('gantry run --no-upload --image shop:1 -- stat -c %u:%g /www/index.html')).toBe(
        '101:102',
      );
      // A build on the machine brings the image into a store that buildah can show.
      const contents =
        await account.sh(`echo 'FROM shop:1' | GANTRY_BUILDER=local gantry build -q -t copy -f - shop
      store="buildah --root $HOME/.cache/gantry/build/storage --runroot $HOME/.cache/gantry/build/run"
      $store push -q $($store images -q | head -1) dir:saved
      for file in saved/*; do tar -tf $file 2>/dev/null || cat $file; done`);
      expect(contents).toContain('curl -fsS');
      expect(contents).not.toMatch(/s3cret|_proxy|gantry-cas|SSL_CERT_FILE/i);
    });

    it('deploys a repository with a Dockerfile', async () => {
      expect(await deployFromGit(account)).toBe(page);
    });

    it('lets tasks reach the web and Services, unless they opt out', async () => {
      const run = (flags: string, urls: string) =>
        account.try(`gantry run --no-upload --image tools/busybox:1 ${flags} -- curl -fsS ${urls}`);
      const { stdout, stderr } = await run('', 'https://www.test web:8080 web.default.svc:8080');
      expect(stdout.split('\n'), stderr).toEqual([page, page, page]);
      expect((await run('--env HTTPS_PROXY=', 'https://www.test')).exitCode).toBe(7);
    });

    it('copies, saves and loads images, and builds on a loaded one with both builders', async () => {
      await account.sh(`gantry image copy tools/busybox:1; gantry image save tools/busybox:1 -o tools.tar
      gantry image load tools.tar --as loaded:1`);
      await account.write({ 'loaded/Dockerfile': `FROM loaded:1\n${download}RUN cat /www/index.html` });
      for (const builder of ['local', 'cluster'])
        expect(await account.sh(`GANTRY_BUILDER=${builder} gantry build -t own loaded 2>&1`)).toContain(page);
    });

    it('runs a Compose file with a bind mount, and follows changes', async () => {
      const watch = [
        { action: 'rebuild', path: 'Dockerfile' },
        { action: 'sync', path: 'pages', target: '/www' },
      ];
      const dockerfile = `FROM tools/busybox:1\n${download}`;
      const writer = {
        image: 'other/busybox:1',
        command: 'sh -c "echo written >/data/note; exec sleep 9999"',
        volumes: ['./data:/data'],
      };
      await account.write({
        'site/Dockerfile': dockerfile,
        'site/pages/first': '',
        'site/compose.yaml': {
          services: {
            site: { build: '.', ports: ['8081:8080'], stop_grace_period: '1s', develop: { watch } },
            writer,
          },
        },
      });
      const prints = (script: string, text: string) =>
        eventually(`${script} prints ${text}`, async () => {
          expect(await account.sh(`${script} || cat background.log`)).toContain(text);
          return true;
        });
      const get = 'curl -fs --noproxy localhost localhost:8081';
      await account.background('gantry up -f site/compose.yaml --watch');
      await prints('cat background.log', 'Watching');
      await prints(get, page);
      await prints('cat site/data/note', 'written');
      expect(await account.sh('stat -c %U site/data/note')).toBe(who);
      expect(await account.sh('gantry image list --stored')).not.toContain('other/busybox');
      await account.write({ 'site/pages/second': 'page two' });
      await prints(`${get}/second`, 'page two');
      await account.write({ 'site/Dockerfile': `${dockerfile}RUN echo page $((1 + 2)) >/www/third` });
      await prints(`${get}/third`, 'page 3');
    });

    it("empties the machine's cache, which has files of several users", async () => {
      await account.write({
        'loaded/Dockerfile':
          'FROM loaded:1\nRUN --mount=type=cache,target=/c mkdir -p /c/a/b && chown -R 101 /c/a',
      });
      await account.sh(
        'export GANTRY_BUILDER=local; gantry build -t own loaded; gantry image prune --build-cache',
      );
      expect(await account.sh('find .cache/gantry/build ! -user $USER')).toBe('');
    });

    if (who === 'user')
      it('names the command that installs a missing program', async () => {
        await machine.root.sh('rm /usr/bin/buildah /usr/bin/docker-registry');
        expect((await account.try('gantry build -t own loaded')).stderr).toMatch(
          /apt-get install .* buildah docker-registry/,
        );
      });
  },
);

describe('an installed cluster behind a proxy', prerequisites, () => {
  let world: World;
  let root: Account;

  beforeAll(async () => {
    world = await World.create();
    const machine = await machineBehindProxy(world, 'proxied');
    root = machine.root;
    await prepare(root, machine.address);
    await root.sh(`gantry server ${withRegistries}`);
  });
  afterAll(() => world?.remove());

  it("pulls base images through the proxy, but keeps the proxy's password from builds", async () => {
    expect(await root.try(buildInCluster)).toMatchObject({
      exitCode: 1,
      stdout: expect.stringMatching(/share-proxy=builds.*line 5 of the Dockerfile/s),
    });
  });

  it('shares the password on request with builders and deployers only', async () => {
    await root.sh(`gantry server ${withRegistries} --agent-flag share-proxy=builds`);
    expect(await deployFromGit(root)).toBe(page);
    expect(await root.sh('gantry exec job/web -- env')).not.toMatch(/_proxy/i);
  });
});
