/**
 * `gantry-deploy NAME`, the program in the task of an application's deployer. The application controller starts it, in a
 * working directory that it may fill.
 */
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { webhookPort } from '../../../api/kinds/applications/application-names.ts';
import { Application } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { inClusterConfig } from '../../../client/access/in-cluster-config.ts';
import { connect } from '../../../client/http-client.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { runProcess, terminated } from '../../../lib/process-lifecycle.ts';
import { stderrLogger as logger } from '../../../lib/stderr-logger.ts';
import { clusterBuildTools } from '../../build/build-tools.ts';
import { Deployer } from './deployer.ts';
import { GitRepository } from './git-repository.ts';
import { webhookServer } from './webhook.ts';

runProcess(async () => {
  // The first process of a container ignores SIGTERM until it has a handler.
  const ended = terminated();
  const { env, argv } = process;
  const [, , name = ''] = argv;
  const config = await inClusterConfig();
  if (!config) throw new Error("the deployer's task has no token of a service account");
  const onLog = (line: string): void => void process.stdout.write(`${line}\n`);
  const client = connect(config, { userAgent: 'gantry-deployer' });
  const { namespace } = config;
  // Exit with the reason, so that the health of the job and `gantry why` show it.
  if (
    await client.get(Application, { namespace, name }).then(
      () => false,
      (error: unknown) => hasReason(error, 'Forbidden'),
    )
  )
    throw new Error(
      `the service account may not read application/${name}; bind the role edit to it with a RoleBinding`,
    );
  const repository = new GitRepository(process.cwd(), env);
  // Messages then show the paths of files as they are in the repository.
  await mkdir(repository.directory, { recursive: true });
  process.chdir(repository.directory);
  const buildTools = clusterBuildTools({ client, config });
  const deployer = new Deployer({
    client,
    namespace,
    name,
    clock,
    logger,
    repository,
    buildTools,
    clientWith: (onWarning) => client.withWarningHandler(onWarning),
    env,
    onLog,
  });
  // The request that woke the deployer is waiting for the port. The first check reports an error here.
  await deployer.readWebhookSecret().catch(() => {});
  deployer.start();
  const server = webhookServer({ secret: () => deployer.webhookSecret, onPush: () => deployer.acceptPush() });
  await once(server.listen(webhookPort), 'listening');
  await ended;
  server.close().closeAllConnections();
  await deployer.stop();
  process.exit(0);
});
