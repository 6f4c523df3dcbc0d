/**
 * The scheduler process. It starts its watches on startup, but schedules tasks only while it holds its leader
 * election Lease. A standby therefore has a warm cache and can take over immediately. Schedulers with
 * different names run in parallel, each with its own Lease.
 */
import { randomUUID } from 'node:crypto';
import { createWriteStream, type WriteStream } from 'node:fs';
import { rename } from 'node:fs/promises';
import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { systemNamespace } from '../api/kinds/names.ts';
import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { waitForServerStart } from '../client/access/server-start.ts';
import { connect } from '../client/http-client.ts';
import { LeaderElection } from '../client/leader-election.ts';
import { Quarantine } from '../client/quarantine/quarantine.ts';
import { multiplexed } from '../client/transport/multiplexed-transport.ts';
import { undefinedIfCode } from '../lib/errors.ts';
import { runProcess, terminated } from '../lib/process-lifecycle.ts';
import { processLogger } from '../lib/process-logger.ts';
import { startHeartbeat } from '../lib/work-tracer.ts';
import { type SchedulerFlags, schedulerCommand } from './flags.ts';
import { chooseProfile } from './profile-choice.ts';
import { leaseNameOf, profileAnnotation, Scheduler } from './scheduler.ts';

const component = 'gantry-scheduler';

const flags = schedulerCommand().parse().opts<SchedulerFlags>();

async function main(): Promise<void> {
  const { name, identity = `${hostname()}_${randomUUID()}`, metricsAddress } = flags;
  const logger = processLogger(component);
  const config = await loadConfigFile(flags.kubeconfig);
  const client = connect(config, { openTransport: multiplexed });
  const { settings, ...chosen } = await chooseProfile(flags);
  const recording = flags.record === undefined ? undefined : await openRecording(flags.record, logger);
  const record = recording && ((line: string) => void recording.write(`${line}\n`));
  const lends = flags.lending === 'on';
  record?.(JSON.stringify({ name, settings, lends }));
  const tracer = startHeartbeat(process.env);
  const guard = new Quarantine({ client, component: leaseNameOf(name), tracer, logger });
  const scheduler = new Scheduler({
    client,
    name,
    lends,
    logger,
    guard,
    ...chosen,
    ...(record ? { record } : {}),
  });
  // Keep a dedicated connection for lease renewals. Opening a new one can take too long while agents fail over.
  const leaseClient = connect(config, { maxConnections: 1, openTransport: multiplexed });
  const election = new LeaderElection({
    client: leaseClient,
    lease: { namespace: systemNamespace, name: leaseNameOf(name) },
    identity,
    annotations: { [profileAnnotation]: JSON.stringify(settings) },
    logger,
    onStarted: (signal) => scheduler.lead(election.fence(client), signal),
  });
  // Load the HTTP server only if --metrics-address is set.
  const debug =
    metricsAddress === undefined
      ? undefined
      : await (await import('./debug-server.ts')).serveDebug(scheduler, metricsAddress);
  await waitForServerStart(config);
  void guard.start().then(() => {
    scheduler.watch();
    election.start();
  });
  logger.info({ identity, name, ...(debug ? { metricsAddress: debug.address } : {}) }, 'started');
  await terminated();
  await guard.stop();
  await election.stop();
  await scheduler.stop();
  await debug?.close();
  for (const each of [client, leaseClient]) each.close();
  recording?.end();
  logger.info({ identity, ...scheduler.metrics, decisionHash: scheduler.decisionHash }, 'stopped');
}

/**
 * Opens the file given by `--record`. The scheduler writes all of its inputs there, so that its decisions can
 * be replayed later. An existing file is first renamed to `<file>.old`. A write error, such as a full disk,
 * stops the recording but not the scheduler.
 */
async function openRecording(file: string, logger: Logger): Promise<WriteStream> {
  await rename(file, `${file}.old`)
    .catch(undefinedIfCode('ENOENT'))
    .catch((err: unknown) => logger.warn({ err }, 'cannot keep the previous recording'));
  const stream = createWriteStream(file);
  stream.on('error', (error) =>
    logger.error(
      { err: error, file },
      'failed to write the --record file; recording has stopped, but scheduling continues',
    ),
  );
  return stream;
}

runProcess(main);
