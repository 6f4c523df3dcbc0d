/** `tutorial-disk [user|root]` follows the tutorial on an imitation internet, and measures the disk that it takes. */
import { accountNames, addLaptop, followTutorial } from '../../test/docs/tutorial-laptop.ts';
import { World } from '../../test/kit/world/world.ts';
import { interruptible } from '../kit/interruptible.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

export async function run(args: string[]): Promise<Table> {
  const selected = accountNames.filter((name) => args.length === 0 || args.includes(name));
  if (selected.length < args.length) throw new UsageError('usage: tutorial-disk [user|root]');
  const rows: Table['rows'] = [];
  for (const name of selected) {
    const world = await World.create();
    const following = addLaptop(world).then((laptop) => followTutorial(laptop, name));
    const { imageBytes, claimBytes, otherBytes } = await interruptible(following).finally(() =>
      world.remove(),
    );
    rows.push([name, ...[imageBytes, claimBytes, otherBytes].map((bytes) => Math.round(bytes / 1e6))]);
  }
  return {
    title: 'MB of disk after the tutorial',
    columns: ['account', 'images', "the user's claims", 'everything else'],
    rows,
    notes: [
      "Everything else includes the cluster's registry and all build caches. Its target is at most 1,000 MB.",
    ],
  };
}
