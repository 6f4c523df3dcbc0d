/** Follows the tutorial on a machine behind NAT, and measures its disk. The test and the benchmark share this. */
import { join } from 'node:path';
import { execa } from 'execa';
import type { Account } from '../kit/world/account.ts';
import type { Machine } from '../kit/world/machine.ts';
import type { World } from '../kit/world/world.ts';
import {
  exampleRepository,
  openShell,
  runSteps,
  sharedSection,
  tutorialImages,
  tutorialSteps,
} from './tutorial-steps.ts';

export const accountNames = ['user', 'root'] as const;
export type AccountName = (typeof accountNames)[number];

/** The blocks that the tutorial has allocated anywhere on the machine, while its application still runs. */
export interface DiskUse {
  /** The nodes' images and the cache of downloaded layers. */
  imageBytes: number;
  /** The volumes of the tutorial's databases. */
  claimBytes: number;
  /** Everything else, including the cluster's registry and all build caches. */
  otherBytes: number;
}

export async function addLaptop(world: World): Promise<Machine> {
  await world.startServers();
  await world.publish(...tutorialImages);
  return world.add('laptop', 'home');
}

/** Throws if a command does not print what the page shows. */
export async function followTutorial(laptop: Machine, name: AccountName): Promise<DiskUse> {
  const steps = tutorialSteps({
    [exampleRepository]: 'https://git.test/shop.git',
    ...(name === 'root' ? { ':20443': '' } : {}),
  }).filter(({ section }) => section !== sharedSection);
  const deletion = steps.findIndex(({ section }) => section === 'Delete the application');
  const shell = await openShell(laptop[name]);
  const beforeBytes = await allocatedBytes(laptop, []);
  await runSteps(shell, steps.slice(0, deletion));
  const use = await measureDisk(laptop, laptop[name], beforeBytes);
  await runSteps(shell, steps.slice(deletion));
  shell.end();
  return use;
}

async function measureDisk(laptop: Machine, account: Account, beforeBytes: number): Promise<DiskUse> {
  const { HOME, GANTRY_HOME = join(HOME, '.gantry') } = account.variables;
  const images = ['dev/images', '.layer-cache'].map((path) => join(laptop.disk, GANTRY_HOME, path));
  const volumes = await account.sh(
    `gantry get pvc -A -o jsonpath='{.items[?(@.metadata.name=="data")].spec.volumeName}'`,
  );
  const claims = (volumes.match(/\S+/g) ?? []).map((volume) => `${volume}*`);
  const all = await allocatedBytes(laptop, []);
  const withoutImages = await allocatedBytes(laptop, images);
  const withoutBoth = await allocatedBytes(laptop, [...images, ...claims]);
  return {
    imageBytes: all - withoutImages,
    claimBytes: withoutImages - withoutBoth,
    otherBytes: withoutBoth - beforeBytes,
  };
}

/** The host does not see the machine's mounts, so nothing counts twice. */
async function allocatedBytes({ disk }: Machine, excluded: readonly string[]): Promise<number> {
  const flags = excluded.map((pattern) => `--exclude=${pattern}`);
  // du fails if a file disappears while it runs, but still prints the total.
  const { stdout } = await execa({ reject: false })`du --summarize --block-size=1 ${flags} ${disk}`;
  return Number.parseInt(stdout, 10);
}
