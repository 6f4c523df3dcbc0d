/**
 * The `gantry-controllers` process. It runs all controllers while it is the elected leader. Its leader
 * election Lease is also named `gantry-controllers`.
 */

import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { systemNamespace } from '../api/kinds/names.ts';
import { Task } from '../api/kinds/resources.ts';
import { ApiError } from '../api/meta/api-error.ts';
import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { waitForServerStart } from '../client/access/server-start.ts';
import { connect } from '../client/http-client.ts';
import { withoutManagedFields } from '../client/informer.ts';
import { LeaderElection } from '../client/leader-election.ts';
import { Quarantine } from '../client/quarantine/quarantine.ts';
import { SharedInformers } from '../client/shared-informers.ts';
import { multiplexed } from '../client/transport/multiplexed-transport.ts';
import { openStream } from '../client/transport/open-stream.ts';
import { addressRanges } from '../lib/address-guard.ts';
import { systemClock } from '../lib/clock.ts';
import { durationError, durationMs } from '../lib/duration.ts';
import { FairTurns } from '../lib/fair-turns.ts';
import { runProcess, terminated } from '../lib/process-lifecycle.ts';
import { processLogger } from '../lib/process-logger.ts';
import { startHeartbeat } from '../lib/work-tracer.ts';
import type { CaFiles, SignerConfig } from './access/certificate-signer/signing.ts';
import { parseControllersFlag } from './enabled-controllers.ts';
import { type ControllersFlags, controllersCommand } from './flags.ts';
import { poolOfFlag } from './networking/load-balancer/address-pool.ts';
import { readClusterRanges } from './networking/node-ipam/cluster-range.ts';
import { controllerNames, runControllers } from './run-controllers.ts';

const component = 'gantry-controllers';

const flags = controllersCommand().parse().opts<ControllersFlags>();

/**
 * Returns the signer configuration from the flags. Throws ApiError BadRequest if a certificate or key is
 * given without the other, or if the duration is invalid.
 */
function signingFiles(): SignerConfig | undefined {
  const { clusterSigningDuration } = flags;
  const problem = durationError(clusterSigningDuration);
  if (problem) throw new ApiError('BadRequest', `--cluster-signing-duration: ${problem}`);
  const mostSeconds = Math.floor((durationMs(clusterSigningDuration) ?? 0) / 1000);
  const cluster = caFilesOf('cluster', flags.clusterSigningCertFile, flags.clusterSigningKeyFile);
  const store = caFilesOf('store', flags.storeSigningCertFile, flags.storeSigningKeyFile);
  return cluster && { ...cluster, mostSeconds, store };
}

function caFilesOf(flagPrefix: string, certificate = '', key = ''): CaFiles | undefined {
  if (certificate && key) return { certificate, key };
  if (!certificate && !key) return undefined;
  throw new ApiError(
    'BadRequest',
    `--${flagPrefix}-signing-cert-file and --${flagPrefix}-signing-key-file must be specified together`,
  );
}

async function main(): Promise<void> {
  const { identity = `${hostname()}_${randomUUID()}` } = flags;
  const isChosen = parseControllersFlag(flags.controllers, controllerNames);
  const signing = signingFiles();
  const clusterRanges = readClusterRanges(flags);
  const alerts = {
    ...(flags.notifyAddresses ? { allowed: addressRanges(flags.notifyAddresses) } : {}),
    useClusterIps: flags.useClusterIps,
  };
  const loadBalancerPool = poolOfFlag(flags.loadBalancerAddresses);
  const logger = processLogger(component);
  const config = await loadConfigFile(flags.kubeconfig);
  const { caFile } = config;
  const client = connect(config, { openTransport: multiplexed, groupsWrites: true });
  const guard = new Quarantine({ client, component, tracer: startHeartbeat(process.env), logger });
  const shared = new SharedInformers({
    client,
    logger,
    guard,
    transforms: new Map([[Task, withoutManagedFields]]),
  });
  // A renewal must not need a new connection, which can wait long for a server that agents are failing over to.
  const leaseClient = connect(config, { maxConnections: 1, openTransport: multiplexed });
  const election = new LeaderElection({
    client: leaseClient,
    lease: { namespace: systemNamespace, name: component },
    identity,
    logger,
    onStarted: (signal) =>
      runControllers({
        client: election.fence(client),
        shared,
        guard,
        component,
        logger,
        signal,
        isChosen,
        turns: new FairTurns(systemClock),
        certificateAuthority: caFile === undefined ? config.ca : () => readFile(caFile, 'utf8'),
        signing,
        clusterRanges,
        alerts,
        loadBalancerPool,
        certificates: { dnsPrograms: flags.dnsPrograms },
        machineProviders: flags.machineProviders,
        openStream: (path, signal) => openStream(config, path, { signal }),
      }),
  });
  await waitForServerStart(config);
  void guard.start().then(() => election.start());
  logger.info({ identity }, 'started');
  await terminated();
  await guard.stop();
  await election.stop();
  await shared.stop();
  for (const each of [client, leaseClient]) each.close();
  logger.info({ identity }, 'stopped');
}

runProcess(main);
