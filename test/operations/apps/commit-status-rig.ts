/** A deployer rig for the tests of commit statuses, with a Git Secret and a repository `team/shop`. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Secret } from '../../../api/kinds/resources.ts';
import { ControllerRuntime } from '../../../client/runtime.ts';
import { previewController } from '../../../controllers/applications/previews/reconcile.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { controllers } from '../../cli/workflows/workflow-line.ts';
import { list, object, service } from './app-objects.ts';
import { type DeployerRig, deployerRig } from './deployer-rig.ts';

const backend = { service: { name: 'api', port: { number: 80 } } };
const rules = [{ host: 'shop.example.com', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];

export const shop = (tag: string) => ({
  'shop.json': list(
    service('api', `shop:${tag}`),
    object('v1', 'Service', 'api', { spec: { ports: [{ port: 80 }] } }),
    object('networking.k8s.io/v1', 'Ingress', 'api', { spec: { rules } }),
  ),
});

export async function statusRig() {
  const rig = await deployerRig();
  await mkdir(join(rig.server.directory, 'team'));
  const git = await rig.server.repository('team/shop');
  const metadata = { namespace: 'default', name: 'git' };
  await rig.client.create(Secret, { metadata, stringData: { password: 'read-only' } });
  let { deployer } = rig;
  return {
    ...rig,
    git,
    async create(flags: string, url = git.url): Promise<void> {
      const { code, err } = await rig.gantry(`app create shop --git ${url} --no-wait ${flags}`);
      if (code !== 0) throw new Error(err);
    },
    /** Replaces the keys of the Git Secret. */
    async setKeys(keys: Record<string, string>): Promise<void> {
      const secret = await rig.client.get(Secret, metadata);
      await rig.client.update(Secret, {
        ...secret,
        data: {},
        stringData: { password: 'read-only', ...keys },
      });
    },
    /** Checks the repository and posts the statuses. Returns the time until a retry. */
    async report(signal = rig.signal): Promise<number | undefined> {
      await deployer.checkSource(signal);
      return deployer.reportStatuses(signal);
    },
    async restart(): Promise<void> {
      ({ deployer } = await rig.newDeployer());
    },
  };
}

export async function startPreviews({ cluster, run }: Pick<DeployerRig, 'cluster' | 'run'>) {
  const { clock, random } = cluster;
  const client = cluster.clientAs(controllers);
  const runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  const started = runtime.add(previewController()).start();
  await cluster.until(() => runtime.hasSynced);
  await started;
  return {
    stop: () => runtime.stop({ graceMs: 0 }),
    /** Runs the parent's deployer until it has filled the namespace of the only preview. */
    async namespace(): Promise<string> {
      await run();
      await cluster.settle([runtime]);
      return (await run()).previews?.[0]?.namespace ?? '';
    },
  };
}
