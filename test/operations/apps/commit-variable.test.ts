import { expect, it, onTestFinished } from 'vitest';
import { imageOf } from './app-objects.ts';
import { deployerRig } from './deployer-rig.ts';

// Public case 79
it('a Compose file can read the commit, and only a project that does is released at every commit', async () => {
  const rig = await deployerRig();
  onTestFinished(() => rig.stop());
  await rig.git.push({ 'compose.yaml': 'services: {api: {image: "shop:1"}}' });
  await rig.create();
  await rig.run();
  await rig.git.push({ readme: 'new' });
  expect(await rig.run()).toMatchObject({ release: 1 });

  const commit = await rig.git.push({ 'compose.yaml': 'services: {api: {image: "shop:$GANTRY_COMMIT"}}' });
  expect(await rig.run()).toMatchObject({ release: 2 });
  expect(await imageOf(rig.client, 'api')).toBe(`shop:${commit}`);
});
