// @module-tag release
/** Runs the tutorial on a machine behind NAT, with the command that the release archive installs. */
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { archiveName, releaseArtifacts } from '../e2e/release/artifacts.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { needs, program } from '../kit/prerequisites.ts';
import { World, worldPrerequisites } from '../kit/world/world.ts';
import { accountNames, addLaptop, followTutorial } from './tutorial-laptop.ts';

const programs = ['initdb', 'newuidmap', 'curl', 'openssl', 'age'].map((name) => program(name));
const timeout = 1_200_000;

describe('the tutorial', needs(...worldPrerequisites, ...programs), () => {
  let release = '';
  beforeAll(async () => {
    release = await releaseArtifacts();
  }, timeout);

  it.each(accountNames)(
    'as %s prints what the pages show, within 1 GB of disk',
    { timeout },
    async (name) => {
      const world = await World.create();
      onTestFinished(() => world.remove(), 300_000);
      const laptop = await addLaptop(world);
      for (const file of ['install.sh', 'SHA256SUMS', archiveName])
        await cp(join(release, file), join(laptop.disk, 'tmp', file));
      await laptop.root.sh('rm /usr/local/bin/gantry');
      const account = laptop[name];
      account.variables['PATH'] += `:${account.variables.HOME}/.local/bin`;
      await account.sh('sh /tmp/install.sh');
      const traces = () =>
        laptop.root.sh(`ps -e -o comm=; ip -brief link; ip netns; nft list ruleset
        findmnt -rno TARGET | grep gantry; find /root /home -maxdepth 3 -path '*/.gantry*/dev'`);
      const before = await traces();

      const { imageBytes, claimBytes, otherBytes } = await followTutorial(laptop, name);
      expect(Math.min(imageBytes, claimBytes, otherBytes)).toBeGreaterThan(10e6);
      expect(otherBytes).toBeLessThanOrEqual(1e9);
      await eventuallyPasses(async () => expect(await traces()).toBe(before));
    },
  );
});
