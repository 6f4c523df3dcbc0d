/**
 * The process that schedulers of Mesos speak to: serves their API, and makes the offers. Several may run; one leads, and the
 * others show the way to it.
 */
import { Command } from 'commander';
import { defaultNamespace } from '../api/kinds/names.ts';
import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { connect } from '../client/http-client.ts';
import { runProcess, terminated } from '../lib/process-life.ts';
import { processLogger } from '../lib/process-logger.ts';
import { type MesosFlags, serveMesos } from './serve.ts';

const component = 'gantry-mesos';

interface Flags extends MesosFlags {
  kubeconfig: string;
  namespace: string;
}

const flags = new Command(component)
  .description("Serves Mesos' API to schedulers that were written for it.")
  .requiredOption('--kubeconfig <file>', 'where the API server is, and the identity to use (required)')
  .option('--listen <ip:port>', 'where schedulers reach it', '127.0.0.1:5050')
  .option(
    '--advertise <host>',
    'by which schedulers and other masters know it; default: the address it listens on',
  )
  .option('--tls-cert <file>', 'its certificate; needed for any address but those of this machine alone')
  .option('--tls-key <file>', 'the key of the certificate')
  .option('--credentials <file>', "principals and secrets of schedulers, in Mesos' format")
  .option('--trust-loopback', 'without credentials, also serve tasks and other users on this machine')
  .option('--acls <file>', "which principals may use which roles, in Mesos' format")
  .option(
    '--operators <principals>',
    'principals that may see all frameworks and change agents (comma-separated)',
  )
  .option('--namespace <name>', 'where frameworks and their tasks are made', defaultNamespace)
  .option('--region <name>', 'where it is: nodes elsewhere are offered to frameworks that ask for them')
  .option('--identity <id>', 'as a candidate for the Lease; default: a new one')
  .parse()
  .opts<Flags>();

async function main(): Promise<void> {
  const logger = processLogger(component);
  const client = connect(await loadConfigFile(flags.kubeconfig));
  const master = await serveMesos({ ...flags, client, logger });
  logger.info({ url: master.url }, 'started');
  await terminated();
  await master.stop();
  client.close();
  logger.info({}, 'stopped');
}

runProcess(main);
