/**
 * The `gantry-controllers` process. It runs all controllers while it holds the leader election Lease of the
 * same name.
 */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { Command } from 'commander';
import { systemNamespace } from '../api/kinds/names.ts';
import { ApiError } from '../api/meta/api-error.ts';
import { loadConfigFile } from '../client/access/kubeconfig.ts';
import { connect } from '../client/http-client.ts';
import { LeaderElection } from '../client/leader-election.ts';
import { SharedInformers } from '../client/shared-informers.ts';
import { addressRanges } from '../lib/address-guard.ts';
import { durationError, durationMs } from '../lib/duration.ts';
import { runProcess, terminated } from '../lib/process-lifecycle.ts';
import { processLogger } from '../lib/process-logger.ts';
import type { CaFiles, SignerConfig } from './certificate-signer/signing.ts';
import { parseControllersFlag } from './enabled-controllers.ts';
import { poolOfFlag } from './load-balancer/address-pool.ts';
import { defaultClusterRange, readClusterRanges } from './node-ipam/cluster-range.ts';
import { controllerNames, runControllers } from './run-controllers.ts';

const component = 'gantry-controllers';

interface Flags {
  kubeconfig: string;
  identity?: string;
  controllers: string;
  machineProviders?: string;
  dnsPrograms: string;
  notifyAddresses?: string;
  clusterSigningCertFile?: string;
  clusterSigningKeyFile?: string;
  clusterSigningDuration: string;
  clusterCidr: string;
  nodeCidrMaskSize: string;
  nodeCidrMaskSizeIpv6: string;
  loadBalancerAddresses?: string;
  storeSigningCertFile?: string;
  storeSigningKeyFile?: string;
}

const flags = new Command(component)
  .description(
    'Runs the controllers that reconcile jobs, nodes, queues, volumes and other objects to their desired state.',
  )
  .requiredOption(
    '--kubeconfig <file>',
    'kubeconfig file with the API server address and credentials (required)',
  )
  .option('--identity <id>', 'holder identity for leader election (default: the host name plus a random ID)')
  .option(
    '--controllers <names>',
    `comma-separated controllers to run: * enables all, name enables one, -name disables one; names: ${controllerNames.join(', ')}`,
    '*',
  )
  .option(
    '--cluster-signing-cert-file <file>',
    'CA certificate for signing approved CertificateSigningRequests',
  )
  .option(
    '--cluster-signing-key-file <file>',
    'private key for --cluster-signing-cert-file; without both flags, the cluster CA signs no requests',
  )
  .option('--cluster-signing-duration <duration>', 'maximum lifetime of signed certificates', '8760h')
  .option(
    '--cluster-cidr <range>',
    'CIDR range for task addresses, from which each agent with --task-cidr auto gets a subnet; for dual-stack, give one range per IP family: 10.64.0.0/12,fd64::/48',
    defaultClusterRange.clusterCidr,
  )
  .option(
    '--node-cidr-mask-size <n>',
    "prefix length of each node's IPv4 subnet",
    defaultClusterRange.nodeCidrMaskSize,
  )
  .option(
    '--node-cidr-mask-size-ipv6 <n>',
    "prefix length of each node's IPv6 subnet",
    defaultClusterRange.nodeCidrMaskSizeIpv6,
  )
  .option(
    '--load-balancer-addresses <first-last,range,…>',
    'address pool for Services of type LoadBalancer, such as 192.168.1.200-192.168.1.250,10.9.0.0/28,2001:db8::100/120',
  )
  .option(
    '--store-signing-cert-file <file>',
    'etcd CA certificate, used to sign certificates for servers that join as etcd members',
  )
  .option('--store-signing-key-file <file>', 'private key for --store-signing-cert-file')
  .option(
    '--machine-providers <dir>',
    'directory of programs that node pools may run to provision and deprovision machines (default: none may be run)',
  )
  .option(
    '--dns-programs <dir>',
    'directory of programs that may be run to set DNS records for ACME DNS-01 challenges',
    '/etc/gantry/dns-programs',
  )
  .option(
    '--notify-addresses <ranges>',
    'loopback, node or link-local address ranges that spec.notify receivers and probes may connect to, such as 127.0.0.0/8,::1 (default: all of these are blocked)',
  )
  .parse()
  .opts<Flags>();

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
  const alarms = flags.notifyAddresses ? { allowed: addressRanges(flags.notifyAddresses) } : {};
  const loadBalancerPool = poolOfFlag(flags.loadBalancerAddresses);
  const logger = processLogger(component);
  const config = await loadConfigFile(flags.kubeconfig);
  const { caFile } = config;
  const client = connect(config);
  const shared = new SharedInformers({ client, logger });
  const election = new LeaderElection({
    client,
    lease: { namespace: systemNamespace, name: component },
    identity,
    logger,
    onStarted: (signal) =>
      runControllers({
        client: election.fence(client),
        shared,
        component,
        logger,
        signal,
        isChosen,
        certificateAuthority: caFile === undefined ? config.ca : () => readFile(caFile, 'utf8'),
        signing,
        clusterRanges,
        alarms,
        loadBalancerPool,
        certificates: { dnsPrograms: flags.dnsPrograms },
        machineProviders: flags.machineProviders,
      }),
  });
  election.start();
  logger.info({ identity }, 'started');
  await terminated();
  await election.stop();
  await shared.stop();
  client.close();
  logger.info({ identity }, 'stopped');
}

runProcess(main);
