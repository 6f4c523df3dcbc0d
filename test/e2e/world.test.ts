// @module-tag ci
/** Checks that a world is as strict as the internet, because the tests that use it would also pass in a lenient one. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { needs } from '../kit/prerequisites.ts';
import type { Machine } from '../kit/world/machine.ts';
import { worldLogin } from '../kit/world/token-service.ts';
import { World, worldPrerequisites } from '../kit/world/world.ts';

describe('a world', needs(...worldPrerequisites), () => {
  let world: World;
  let home: Machine;

  beforeAll(async () => {
    world = await World.create();
    await world.startServers();
    home = await world.add('home', 'home');
  });
  afterAll(() => world.remove());

  it('gives a machine an ordinary user who can run the build', async () => {
    expect(await home.user.sh('id -u; stat -c %a /dev/net/tun; grep CapEff /proc/self/status')).toMatch(
      /^1000\n666\nCapEff:\s0+$/,
    );
    expect(await home.user.sh('gantry version --client')).toMatch(/\d+\.\d+\.\d+/);
  });

  it('translates and filters addresses by the kind of machine', async () => {
    const [open, dual, nat] = [
      await world.add('open', 'public'),
      await world.add('dual', 'dual'),
      await world.add('nat', 'nat'),
    ];
    for (const machine of [home, open, dual, nat]) {
      expect(await machine.user.sh('curl -fsS https://www.test/address')).toBe(machine.publicAddress);
      await machine.root.sh('hostname >index.html; busybox httpd');
    }
    const ask = async ({ user }: Machine, address: string, seconds = 60) =>
      (await user.try(`curl -m ${seconds} ${address}`)).stdout;
    for (const machine of [open, dual, nat])
      expect(await ask(home, machine.publicAddress)).toBe(machine.name);
    expect(await ask(dual, nat.address)).toBe('nat');
    const closed = [nat.address, home.address, home.publicAddress];
    expect(await Promise.all(closed.map((address) => ask(open, address, 1)))).toEqual(['', '', '']);
    expect(await world.network.onRouter('ip route show default')).toBe('');
  });

  it('has a registry that demands a token, redirects blobs and guards private repositories', async () => {
    await world.publish('busybox:1', 'registry.test/private/busybox:1');
    await expect(home.user.sh('curl -fsS https://docker.io/v2/library/busybox/tags/list')).rejects.toThrow(
      '401',
    );
    await home.user.sh('skopeo copy docker://busybox:1 dir:public');
    expect(world.servers.blobDownloads()).toHaveLength(2);
    const pull = 'skopeo copy docker://registry.test/private/busybox:1 dir:private';
    await expect(home.user.sh(pull)).rejects.toThrow(/denied|unauthorized/);
    await home.user.sh(`${pull} --src-creds ${worldLogin}`);
  });

  it('serves npm packages and Git repositories', async () => {
    await home.user.sh(`git init app; cd app; echo {} >package.json; npm install postgres
      git add package.json; git commit -m First; git push https://${worldLogin}@git.test/private/app.git main`);
    await expect(
      home.user.sh('GIT_TERMINAL_PROMPT=0 git clone https://git.test/private/app.git copy'),
    ).rejects.toThrow('Username');
    expect(
      await home.user.sh(
        `git clone https://${worldLogin}@git.test/private/app.git copy; cat copy/package.json`,
      ),
    ).toContain('postgres');
  });

  it('has a proxy', async () => {
    expect(await home.user.sh('curl -fsS -x proxy.test:3128 https://www.test/address')).toBe(
      world.servers.machine.address,
    );
  });
});
