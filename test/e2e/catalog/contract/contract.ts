/**
 * The operating contract of every template that holds data. No step may lose an acknowledged write, need a repair by
 * hand, or report a wrong state. Any selection of the steps can run, with `-t`.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { catalogMachines } from '../catalog-machines.ts';
import { imageNameOf } from '../images.ts';
import type { TemplateAdapter } from './adapter.ts';
import { Rig } from './rig.ts';
import { volumeFiller } from './volume-filler.ts';

const timeout = 1_200_000;

/** Registers a test that ends with the checks of the contract. */
export type Step = (name: string, body: (rig: Rig) => Promise<unknown>) => void;

/** Starts the application for the enclosing suite. Returns the function that registers its steps. */
export function contractSteps(adapter: TemplateAdapter, onStart: (rig: Rig) => void = () => {}): Step {
  let rig: Rig;
  let hasFailed = false;

  const explained = (work: Promise<unknown>): Promise<unknown> =>
    work.catch(async (error: unknown) => {
      hasFailed = true;
      await rig.explainFailure(error);
      throw error;
    });

  beforeAll(async () => {
    rig = new Rig(await catalogMachines(adapter.nodes), adapter);
    onStart(rig);
    await explained(rig.start().then(() => rig.untilRecovered()));
  }, timeout);
  afterAll(() => rig.remove());

  return (name, body) =>
    it(name, { timeout }, async () => {
      if (hasFailed)
        await rig.untilState(
          ({ state }) => expect(state, 'the state after a failed step').toBe('Healthy'),
          5000,
        );
      rig.beginStep(name);
      await explained(body(rig).then(() => rig.expectContract()));
    });
}

/** `ownSteps` registers the steps that only this template has. They run before the data is restored. */
export function operatingContract<Backup>(
  adapter: TemplateAdapter<Backup>,
  ownSteps?: (step: Step) => void,
): void {
  const { template, client } = adapter;
  let rig: Rig;
  const step = contractSteps(adapter, (started) => (rig = started));

  const mainTask = async (): Promise<string> => (await adapter.mainTask?.(rig)) ?? 'db-0';

  /** Backs up the cluster's objects, and returns the function that restores them. */
  async function backUpCluster(): Promise<() => Promise<unknown>> {
    const { server } = rig.machines;
    const file = join(server.directory, `${Date.now()}.backup`);
    rig.log('gantry backup');
    await server.gantry('backup', file);
    return async () => rig.log(`gantry restore\n${(await server.gantry('restore', file, '--yes')).stdout}`);
  }

  /** The first step that needs a backup takes it. If all steps run, the restored data thus has an old password. */
  let dataBackup: { startMs: number; backup: Backup } | undefined;
  async function backUpData(): Promise<NonNullable<typeof dataBackup>> {
    dataBackup ??= { startMs: Date.now(), backup: await adapter.backUp(rig) };
    return dataBackup;
  }

  const writeOnce = (options: { app?: string; secrets?: string }): Promise<string> =>
    rig.client.run(client.write, { ...options, args: [String(randomInt(1e8, 1e9))] });

  /** The client's copy of the Secrets from before the rotation. */
  let oldSecrets: string | undefined;
  async function expectOldPasswordRefused(): Promise<void> {
    if (!oldSecrets) return;
    // The Service may choose another member for each connection.
    for (let attempt = 0; attempt < 2 * adapter.nodes; attempt++) {
      const result = await writeOnce({ secrets: oldSecrets }).then(
        () => 'the old password was accepted',
        // The first lines of the error repeat the script.
        (error: Error) => error.message.replace(/^.* ended with \d+\n/s, ''),
      );
      expect(result).toMatch(client.refusal);
    }
  }

  step('runs the version that the template names', async () => {
    const version = await adapter.version(rig);
    expect(version).toMatch(/^\d/);
    expect(imageNameOf(template)).toContain(version);
  });

  for (const { parameter, grownTo, claims, exhaust } of adapter.volumes)
    step(`fills the volumes of ${parameter}, and grows them`, async () => {
      const filler = volumeFiller(rig.machines, claims);
      await filler.fill(8);
      await rig.untilProblem(claims);
      await rig.untilAlert(claims);
      rig.log('filling the rest');
      await filler.fill(0);
      await exhaust(rig);
      await rig.untilProblem();
      await eventuallyPasses(async () => {
        const answer = await rig.gantry('why application/db');
        expect(answer).toMatch(claims);
        expect(answer).toContain(`--set ${parameter}=`);
      }, 30_000);
      await rig.act(`app sync db --set ${parameter}=${grownTo}`);
      await rig.untilRecovered();
      await eventuallyPasses(filler.removePadding);
    });

  step('loses a node', async () => {
    const node = await rig.machines.nodeOf(await mainTask());
    rig.log(`cutting the power of ${node.name}`);
    await node.cutPower();
    try {
      await rig.untilProblem();
      if (!adapter.survivesNodeLoss) return;
      await rig.untilWritesSucceed();
      await rig.expectNoLoss();
    } finally {
      rig.log(`booting ${node.name}`);
      await rig.machines.boot(node);
    }
  });

  step('rolls back', async () => {
    const cpu = (): Promise<string> =>
      rig.gantry('get pod/db-0 -o jsonpath={.spec.containers[0].resources.requests.cpu}');
    const before = await cpu();
    const { restartingValue } = adapter;
    await rig.act('app sync db --set cpu=123m', ...(restartingValue ? ['--set', restartingValue] : []));
    expect(await cpu()).toBe('123m');
    const uid = (): Promise<string> => rig.gantry('get pod/db-0 -o jsonpath={.metadata.uid}');
    const changed = await uid();
    await rig.act('app rollback db');
    expect(await cpu()).toBe(before);
    if (restartingValue) expect(await uid()).not.toBe(changed);
  });

  step('is deleted and created again', async () => {
    const claims = (): Promise<string> =>
      rig.gantry(
        'get pvc -o',
        'jsonpath={range .items[*]}{.metadata.uid}={.spec.resources.requests.storage} {end}',
      );
    const before = await claims();
    await rig.client.run('cp -rL $SECRETS /tmp/before-deletion');
    await rig.act('app delete db');
    await rig.act(`app create db --template ${template}`);
    expect(await claims()).toBe(before);
    await eventuallyPasses(() => writeOnce({ secrets: '/tmp/before-deletion' }));
  });

  step('survives a restore of the cluster', async () => {
    const restoreCluster = await backUpCluster();
    await rig.act(`delete pod/${await mainTask()}`);
    await rig.untilRecovered();
    await restoreCluster();
  });

  step('rotates the password for good', async () => {
    await backUpData();
    const restoreCluster = await backUpCluster();
    oldSecrets = '/tmp/before-rotation';
    await rig.client.run(`cp -rL $SECRETS ${oldSecrets}`);
    const changes = [
      () => rig.act('app sync db --set passwordVersion=2'),
      () => rig.act('app rollback db'),
      restoreCluster,
    ];
    for (const change of changes) {
      await change();
      await rig.untilRecovered();
      await expectOldPasswordRefused();
    }
  });

  ownSteps?.(step);

  step('restores the data from a backup', async () => {
    const { startMs, backup } = await backUpData();
    const [first] = await rig.client.acknowledged();
    await rig.client.run(client.destroy);
    expect(await rig.client.stored()).not.toContain(first!.id);
    const app = await adapter.restore(rig, backup);
    await rig.untilRecovered();
    await rig.expectNoLoss({ app, untilMs: startMs });
    await rig.discardSince(app === 'db' ? startMs : 0);
    await eventuallyPasses(() => writeOnce({ app }));
    await expectOldPasswordRefused();
  });
}
