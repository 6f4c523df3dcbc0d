/** The API server as a process: flags, files, signals. Everything else is server.ts. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { systemClock } from '../../lib/clock.ts';
import { familyOf, parseRanges, rangeFamily } from '../../lib/ip-address.ts';
import type { Loop } from '../../lib/loop.ts';
import { processLogger } from '../../lib/process-logger.ts';
import { recoveryAdvice } from '../kinds/control-plane/control-plane.ts';
import { builtinKinds } from '../kinds/registry.ts';
import { followFiles, rereadMs } from '../meta/certificates/certificate.ts';
import { connectToEtcd, openStore } from '../store/open-store.ts';
import { type AuditLog, fileAuditLog } from './access/audit.ts';
import { type AuditPolicy, parseAuditPolicy } from './access/audit-policy.ts';
import {
  type IssuerConfig,
  issuerOfFlags,
  type OidcFlags,
  readIssuers,
} from './access/issuers/issuer-config.ts';
import { TokenIssuers } from './access/issuers/token-issuers.ts';
import {
  callerIdentity,
  certificatesIn,
  listenerIdentity,
  readServerFiles,
  type ServerFiles,
} from './access/server-files.ts';
import { followTokenFile } from './access/token-file.ts';
import { readTokenKeys, writeTokenKeys } from './access/token-key-files.ts';
import { createAgentClient } from './agents/agent-client.ts';
import { EtcdMaintenance } from './control-plane/etcd-maintenance.ts';
import { KeyRing } from './encryption/key-ring.ts';
import { addLimitFlags, type ServerLimits } from './limit-flags.ts';
import { defaultServiceCidr } from './reconcilers/kubernetes-service-names.ts';
import { createApiServer } from './server.ts';

interface Flags extends OidcFlags {
  oidcCaFile?: string;
  authenticationConfig?: string;
  store: string;
  etcdDataDir?: string;
  bind?: string[];
  port: string;
  advertiseAddress?: string;
  pkiDir: string;
  tokenFile?: string;
  auditLog?: string;
  auditPolicyFile?: string;
  dashboardSocket?: string;
  serviceCidr: string;
}

const append = (value: string, previous: string[] = []): string[] => [...previous, value];

const command = new Command('gantry-apiserver')
  .requiredOption(
    '--store <url>',
    'memory, embedded:<dir> or etcd://host:port[,host:port…][?prefix=/gantry/&ca=<file>&cert=<file>&key=<file>]; the files are for TLS (required)',
  )
  .addOption(
    new Option(
      '--etcd-data-dir <dir>',
      'data directory of the etcd member on this machine: the server then reports a full disk, defragments etcd and clears its NOSPACE alarm',
    ).env('GANTRY_ETCD_DATA_DIR'),
  )
  .option('--bind <ip>', 'address to listen on; may be repeated (default: 127.0.0.1)', append)
  .option('--port <n>', 'port to listen on; 0 takes any free one', '6443')
  .option(
    '--advertise-address <ip>',
    'IP address under which nodes and tasks reach this server: the Service kubernetes leads there',
  )
  .requiredOption(
    '--pki-dir <dir>',
    'ca.crt, apiserver.crt/.key, apiserver-client.crt/.key, sa.key[, sa.pub]; secrets.keys is made there (required)',
  )
  .option('--token-file <file>', 'bearer tokens, hashed')
  .option('--oidc-issuer-url <url>', 'OpenID Connect provider whose tokens are good here; https')
  .option('--oidc-client-id <id>', 'whom its tokens must be for')
  .option('--oidc-username-claim <claim>', 'claim with the name of the user', 'sub')
  .option(
    '--oidc-username-prefix <text>',
    'put before names; - for none (default: the URL and #, none for email)',
  )
  .option('--oidc-groups-claim <claim>', "claim with the user's groups")
  .option('--oidc-groups-prefix <text>', 'put before groups')
  .option('--oidc-required-claim <claim=value>', 'what tokens must have; may be repeated', append)
  .option('--oidc-signing-algs <names>', 'how tokens may be signed', 'RS256')
  .option('--oidc-ca-file <file>', 'authority of the provider, if it is no public one')
  .option(
    '--authentication-config <file>',
    'several issuers and rules, as an AuthenticationConfiguration (default: authentication.yaml in --pki-dir, if there)',
  )
  .option('--audit-log <file>', 'file of the audit log')
  .option('--audit-policy-file <file>', 'which requests the audit log records: a Policy of audit.k8s.io/v1')
  .option('--dashboard-socket <file>', 'Unix socket of the dashboard process, which serves /ui')
  .option(
    '--service-cidr <range>',
    'addresses of services are allotted from it; with a comma, a range of each IP family: 10.96.0.0/16,fd96::/112',
    defaultServiceCidr,
  );
const readLimits = addLimitFlags(command);
const flags = command.parse().opts<Flags>();

const logger = processLogger('apiserver');

async function main(): Promise<void> {
  refuseForeignAddress(flags);
  const limits = readLimits();
  const { auditPolicy, followingPolicy } = await auditPolicyOfFlags();
  let files = await readServerFiles(flags.pkiDir);
  const { etcdDataDir: dataDirectory } = flags;
  const etcd = await connectToEtcd(flags.store, systemClock);
  if (dataDirectory !== undefined && !etcd) throw new RangeError('--etcd-data-dir needs --store etcd://…');
  const parts = { clock: systemClock, logger };
  const store = await openStore(flags.store, {
    ...parts,
    onBroken: endForStore,
    dataDirectory,
    outageAdvice: outageAdvice(),
  });
  const secretKeys = new KeyRing({ file: join(flags.pkiDir, 'secrets.keys') });
  await secretKeys.read().catch((error: unknown) => {
    logger.error({ err: error }, 'Secrets cannot be read');
  });
  const { issuers, following } = await tokenIssuers();
  following?.start();
  const staticTokens = await followTokenFile(flags.tokenFile, { clock: systemClock, logger });
  const nodeClient = createAgentClient(callerIdentity(files));
  const server = createApiServer({
    store,
    etcd,
    kinds: builtinKinds,
    batchWrites: flags.store.startsWith('etcd://'),
    logger,
    nodeClient,
    serviceCidr: flags.serviceCidr,
    tokenKeys: await readTokenKeys(flags.pkiDir),
    saveTokenKeys: (keys) => writeTokenKeys(flags.pkiDir, keys),
    secretKeys,
    ownCertificates: () => certificatesIn(files),
    authenticator: staticTokens.authenticator,
    issuers,
    dashboardSocket: flags.dashboardSocket,
    ...auditLog(limits),
    auditPolicy,
    capacities: limits.capacities,
    storage: limits.storage,
  });
  await server.start();
  const listener = await server.listen({
    addresses: flags.bind ?? ['127.0.0.1'],
    port: Number(flags.port),
    tls: listenerIdentity(files),
    streams: limits.streams,
  });
  const { port } = listener;
  const renewals = followCertificates(files, (renewed) => {
    listener.renew(listenerIdentity(renewed));
    nodeClient.renew(callerIdentity(renewed));
    files = renewed;
  }).start();
  if (flags.advertiseAddress !== undefined)
    server.advertise({ address: flags.advertiseAddress, port }, () => files['ca.crt']);
  server.aggregate(files['ca.crt']);
  const maintenance =
    etcd && dataDirectory !== undefined
      ? new EtcdMaintenance({ ...parts, store, etcd, dataDirectory }).start()
      : undefined;
  logger.info({ port, store: flags.store }, 'listening');
  stopOnSignal(async () => {
    // Not awaited: a defragmentation may take minutes, and etcd finishes it by itself.
    void maintenance?.stop();
    await Promise.all([
      renewals.stop(),
      following?.stop(),
      staticTokens.stop(),
      followingPolicy?.stop(),
      server.close(),
    ]);
    nodeClient.close();
    etcd?.close();
    await store.close();
  });
}

/** Only `gantry server` sets up an etcd that the advice applies to; that of a local cluster is on the loopback interface. */
function outageAdvice(): string | undefined {
  if (flags.etcdDataDir === undefined || flags.store.startsWith('etcd://127.0.0.1:')) return undefined;
  return `etcd is unavailable: 'gantry status' shows its members; ${recoveryAdvice}`;
}

/** The Service `kubernetes` has an address of the same IP family. */
function refuseForeignAddress({ advertiseAddress, serviceCidr }: Flags): void {
  if (advertiseAddress === undefined) return;
  const family = familyOf(advertiseAddress);
  if (family === undefined) throw new RangeError('--advertise-address must be an IP address');
  if (!parseRanges(serviceCidr).some((range) => rangeFamily(range) === family))
    throw new RangeError('--service-cidr has no range of the IP family of --advertise-address');
}

/** Whoever renews them replaces the files. */
function followCertificates(known: ServerFiles, onChange: (renewed: ServerFiles) => void): Loop {
  const read = (): Promise<ServerFiles> => readServerFiles(flags.pkiDir);
  return followFiles({
    name: 'certificates',
    read,
    known,
    onChange,
    intervalMs: rereadMs,
    clock: systemClock,
    logger,
  });
}

/** Whoever supervises this process starts it again, which opens the store anew. */
function endForStore(): void {
  logger.error('the store takes no more writes until it is opened again: ending');
  process.exit(1);
}

/** Those of the flags; else those of a file, which is followed, and need not be there unless a flag names it. */
async function tokenIssuers(): Promise<{ issuers: TokenIssuers; following?: Loop }> {
  const { authenticationConfig, oidcCaFile } = flags;
  const parts = { clock: systemClock, logger };
  const single = issuerOfFlags(flags, oidcCaFile && (await readFile(oidcCaFile, 'utf8')));
  if (single && authenticationConfig !== undefined)
    throw new RangeError('--authentication-config and --oidc-issuer-url exclude each other');
  if (single) return { issuers: new TokenIssuers([single], parts) };
  const file = authenticationConfig ?? join(flags.pkiDir, 'authentication.yaml');
  const read = async (): Promise<IssuerConfig[]> =>
    authenticationConfig === undefined && !existsSync(file)
      ? []
      : readIssuers(await readFile(file, 'utf8'), file);
  const known = await read();
  const issuers = new TokenIssuers(known, { ...parts, file });
  const onChange = (configs: IssuerConfig[]): void => issuers.replace(configs);
  return { issuers, following: followFiles({ name: 'authentication', read, known, onChange, ...parts }) };
}

function auditLog(limits: ServerLimits): { audit?: AuditLog } {
  if (!flags.auditLog) return {};
  return {
    audit: fileAuditLog(flags.auditLog, {
      ...limits.auditLog,
      onError: (error) => logger.error({ err: error }, 'the audit log cannot be written'),
    }),
  };
}

/** The file is read again while the server runs; an invalid version leaves the previous one in force. */
async function auditPolicyOfFlags(): Promise<{ auditPolicy?: () => AuditPolicy; followingPolicy?: Loop }> {
  const file = flags.auditPolicyFile;
  if (file === undefined) return {};
  if (!flags.auditLog) throw new RangeError('--audit-policy-file requires --audit-log');
  const read = async (): Promise<AuditPolicy> => parseAuditPolicy(await readFile(file, 'utf8'), file);
  let policy = await read();
  const onChange = (changed: AuditPolicy): void => {
    policy = changed;
  };
  const loop = followFiles({
    name: 'audit-policy',
    read,
    known: policy,
    onChange,
    clock: systemClock,
    logger,
  });
  return { auditPolicy: () => policy, followingPolicy: loop.start() };
}

function stopOnSignal(stop: () => Promise<void>): void {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.once(signal, () => {
      logger.info({ signal }, 'stopping');
      stop().then(
        () => process.exit(0),
        (error: unknown) => {
          logger.error({ err: error }, 'could not stop cleanly');
          process.exit(1);
        },
      );
    });
  }
}

main().catch((error: unknown) => {
  logger.error({ err: error }, 'could not start');
  process.exit(1);
});
