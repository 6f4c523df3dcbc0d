/** A deployer with a real Git server and an in-process API server. The test runs its steps, and finishes the rollouts. */
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { isActive } from '../../../api/kinds/applications/application-state.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { progressKey } from '../../../api/server/objects/keys.ts';
import { serviceAccountUser } from '../../../api/server/user.ts';
import type { Client } from '../../../client/client.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { Deployer } from '../../../operations/apps/deployer/deployer.ts';
import { GitRepository } from '../../../operations/apps/deployer/git-repository.ts';
import { clusterBuildTools } from '../../../operations/build/build-tools.ts';
import { commandLine } from '../../cli/command-line.ts';
import { GitServer, gitEnvironment } from '../../kit/git-server.ts';
import { finishRollouts } from './app-objects.ts';

export type DeployerRig = Awaited<ReturnType<typeof deployerRig>>;

export const accountOf = (namespace: string) => {
  const user = serviceAccountUser(namespace, 'deployer');
  return { ...user, groups: [...user.groups, 'system:authenticated'] };
};

export async function deployerRig() {
  const line = await commandLine();
  const { cluster } = line;
  const { client, clock } = cluster;
  const server = await GitServer.start();
  const git = await server.repository('shop');
  const { signal } = new AbortController();
  const log: string[] = [];
  const read = (namespace = 'default') => client.get(Application, { namespace, name: 'shop' });
  const env = { PATH: process.env['PATH'], ...gitEnvironment };

  async function newDeployer(namespace = 'default', as: Client = cluster.clientAs(accountOf(namespace))) {
    const repository = new GitRepository(await mkdtemp(join(server.directory, 'work-')), env);
    const buildTools = clusterBuildTools({ client: as, config: { server: 'https://in-process', namespace } });
    const options = {
      client: as,
      namespace,
      name: 'shop',
      clock,
      logger: silentLogger,
      repository,
      buildTools,
      env,
    };
    const deployer = new Deployer({
      ...options,
      clientWith: (onWarning) => cluster.clientAs(accountOf(namespace)).withWarningHandler(onWarning),
      onLog: (text) => log.push(text),
    });
    /** Lets virtual time pass only while a release waits, so that it does not race ahead of git. */
    const step = async (): Promise<number | undefined> => {
      let isOver = false;
      const result = deployer.advance(signal).finally(() => {
        isOver = true;
      });
      result.catch(() => {});
      let seenRevision = 0;
      let isReleasing: boolean | undefined;
      while (!isOver) {
        const { revision } = await cluster.store.get(progressKey);
        if (revision !== seenRevision) {
          seenRevision = revision;
          await finishRollouts(client, clock.now());
          isReleasing = (await read(namespace)).status.releases?.some(isActive);
        }
        if (isReleasing) await clock.advance(500);
        await sleep(systemClock, 2);
      }
      return result;
    };
    return {
      deployer,
      step,
      /** Checks the repository, and runs until the deployer is idle. Returns the status. */
      async run() {
        await deployer.checkSource(signal);
        while ((await step()) === 0);
        await deployer.keepPreviews(signal);
        return (await read(namespace)).status;
      },
    };
  }

  const first = await newDeployer();
  return {
    ...line,
    ...first,
    client,
    clock,
    server,
    git,
    log,
    env,
    signal,
    read,
    newDeployer,
    async create(flags = '') {
      const result = await line.gantry(`app create shop --git ${git.url} --no-wait ${flags}`.trim());
      if (result.code !== 0) throw new Error(result.err);
    },
    async stop() {
      await server.stop();
      await line.stop();
    },
  };
}
