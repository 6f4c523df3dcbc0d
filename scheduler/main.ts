/**
 * The scheduler process: watches from the start, decides while it holds its Lease, so that a stand-by with
 * a warm cache takes over at once. Schedulers of different names run side by side, each with its own Lease.
 */
import { randomUUID } from 'node:crypto';
import { createWriteStream, type WriteStream } from 'node:fs';
import { rename } from 'node:fs/promises';
import { hostname } from 'node:os';
import { Command, Option } from 'commander';
import type { Logger } from 'pino';
import { defaultScheduler, systemNamespace } from '../api/kinds/names.ts';
import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { connect } from '../client/http-client.ts';
import { LeaderElection } from '../client/leader-election.ts';
import { runProcess, terminated } from '../lib/process-life.ts';
import { processLogger } from '../lib/process-logger.ts';
import { pluginSets } from './core/profile.ts';
import { chooseProfile, type ProfileFlags } from './profile-choice.ts';
import { leaseNameOf, profileAnnotation, Scheduler } from './scheduler.ts';

const component = 'gantry-scheduler';

interface Flags extends ProfileFlags {
  kubeconfig: string;
  name: string;
  identity?: string;
  record?: string;
  lending: string;
  metricsAddress?: string;
}

const flags = new Command(component)
  .description('Binds tasks to nodes.')
  .requiredOption('--kubeconfig <file>', 'where the API server is, and the identity to use (required)')
  .option('--name <name>', 'binds the tasks with this schedulerName', defaultScheduler)
  .option('--identity <id>', 'as a candidate for the Lease; default: a new one')
  .option('--profile <name>', `${[...pluginSets.keys()].join(', ')}, or a YAML file`, 'pack')
  .addOption(
    new Option('--lending <name>', 'off: tasks are placed only on room of their own')
      .choices(['on', 'off'])
      .default('on'),
  )
  .option('--record <file>', 'where to write what it decides on, for gantry sim --recording')
  .option('--metrics-address <ip:port>', 'where to serve /metrics and /decisions')
  .parse()
  .opts<Flags>();

async function main(): Promise<void> {
  const { name, identity = `${hostname()}_${randomUUID()}`, metricsAddress } = flags;
  const logger = processLogger(component);
  const client = connect(await loadConfigFile(flags.kubeconfig));
  const { settings, ...chosen } = await chooseProfile(flags);
  const recording = flags.record === undefined ? undefined : await openRecording(flags.record, logger);
  const record = recording && ((line: string) => void recording.write(`${line}\n`));
  const lends = flags.lending === 'on';
  record?.(JSON.stringify({ name, settings, lends }));
  const scheduler = new Scheduler({ client, name, lends, logger, ...chosen, ...(record ? { record } : {}) });
  const election = new LeaderElection({
    client,
    lease: { namespace: systemNamespace, name: leaseNameOf(name) },
    identity,
    annotations: { [profileAnnotation]: JSON.stringify(settings) },
    logger,
    onStarted: (signal) => scheduler.lead(election.fence(client), signal),
  });
  // Loaded only for who asked for it.
  const debug =
    metricsAddress === undefined
      ? undefined
      : await (await import('./debug-server.ts')).serveDebug(scheduler, metricsAddress);
  scheduler.watch();
  election.start();
  logger.info({ identity, name, ...(debug ? { metricsAddress: debug.address } : {}) }, 'started');
  await terminated();
  await election.stop();
  await scheduler.stop();
  await debug?.close();
  client.close();
  recording?.end();
  logger.info({ identity, ...scheduler.metrics, decisionHash: scheduler.decisionHash }, 'stopped');
}

/** That of the process before is kept beside it. A disk that is full ends the recording, not the scheduler. */
async function openRecording(file: string, logger: Logger): Promise<WriteStream> {
  await rename(file, `${file}.old`).catch(() => {});
  const stream = createWriteStream(file);
  stream.on('error', (error) => logger.error({ err: error, file }, 'recording ended'));
  return stream;
}

runProcess(main);
