/** The controllers process: all controllers in one, run by whichever candidate holds the Lease `gantry-controllers`. */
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
import { runProcess, terminated } from '../lib/process-life.ts';
import { processLogger } from '../lib/process-logger.ts';
import type { AuthorityFiles, Signing } from './certificate-signer/authority.ts';
import { chosen } from './chosen.ts';
import { poolOfFlag } from './load-balancer/address-pool.ts';
import { readClusterRanges, usualClusterRange } from './node-ipam/cluster-range.ts';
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
  .description('Brings what there is in line with what is wanted: jobs, nodes, queues, volumes and so on.')
  .requiredOption('--kubeconfig <file>', 'where the API server is, and the identity to use (required)')
  .option('--identity <id>', 'as a candidate for the Lease; default: a new one')
  .option(
    '--controllers <names>',
    `which of them run: * for all, -name for all but one; ${controllerNames.join(', ')}`,
    '*',
  )
  .option('--cluster-signing-cert-file <file>', 'authority that signs approved CertificateSigningRequests')
  .option('--cluster-signing-key-file <file>', 'its key; without these two, nothing is signed')
  .option('--cluster-signing-duration <duration>', 'the longest that such a certificate is good for', '8760h')
  .option(
    '--cluster-cidr <range>',
    'addresses for tasks: agents with --task-cidr auto get a part of it each; with a comma, a range of each IP family: 10.64.0.0/12,fd64::/48',
    usualClusterRange.clusterCidr,
  )
  .option('--node-cidr-mask-size <n>', 'leading bits of such a part', usualClusterRange.nodeCidrMaskSize)
  .option(
    '--node-cidr-mask-size-ipv6 <n>',
    'the same for IPv6 addresses',
    usualClusterRange.nodeCidrMaskSizeIpv6,
  )
  .option(
    '--load-balancer-addresses <first-last,range,…>',
    'which services of type LoadBalancer get one of, such as 192.168.1.200-192.168.1.250,10.9.0.0/28,2001:db8::100/120',
  )
  .option(
    '--store-signing-cert-file <file>',
    "the store's authority, for servers that are to have members of it",
  )
  .option('--store-signing-key-file <file>', 'its key')
  .option(
    '--machine-providers <dir>',
    'programs that node pools may run here to fetch and return machines; default: none may be run',
  )
  .option(
    '--dns-programs <dir>',
    'programs that may be run here to set DNS records, by which hosts are proven to authorities',
    '/etc/gantry/dns-programs',
  )
  .option(
    '--notify-addresses <ranges>',
    'addresses that spec.notify may lead to although they are of this machine, of a node or link-local, such as 127.0.0.0/8,::1; default: none',
  )
  .parse()
  .opts<Flags>();

/** Throws ApiError BadRequest when only one of two files is named, or the time is none. */
function signingFiles(): Signing | undefined {
  const { clusterSigningDuration } = flags;
  const problem = durationError(clusterSigningDuration);
  if (problem) throw new ApiError('BadRequest', `--cluster-signing-duration: ${problem}`);
  const mostSeconds = Math.floor((durationMs(clusterSigningDuration) ?? 0) / 1000);
  const cluster = authorityOf('cluster', flags.clusterSigningCertFile, flags.clusterSigningKeyFile);
  const store = authorityOf('store', flags.storeSigningCertFile, flags.storeSigningKeyFile);
  return cluster && { ...cluster, mostSeconds, store };
}

function authorityOf(whose: string, certificate = '', key = ''): AuthorityFiles | undefined {
  if (certificate && key) return { certificate, key };
  if (!certificate && !key) return undefined;
  throw new ApiError(
    'BadRequest',
    `--${whose}-signing-cert-file and --${whose}-signing-key-file go together`,
  );
}

async function main(): Promise<void> {
  const { identity = `${hostname()}_${randomUUID()}` } = flags;
  const isChosen = chosen(flags.controllers, controllerNames);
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
