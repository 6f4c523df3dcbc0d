/**
 * Issues the certificates and kubeconfigs of a server's components from the server's own CA. Existing
 * certificates are reused unless they were issued for other addresses. The kubeconfigs refer to certificate
 * files by path, so running components pick up renewals.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CertificateRequest, KeyPair } from '../../api/server/access/pki.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { serversExtension } from '../../client/access/kubeconfig-fields.ts';
import { kubeconfigOf, writeKubeconfig } from '../../client/access/kubeconfig-file.ts';
import { hostAndPort } from '../../lib/ip-address.ts';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import {
  controlPlaneClients,
  ensureCa,
  ensureKeyPair,
  ensureServerCertificates,
  readKeyPair,
} from '../certificates.ts';
import { rangesOf } from './cluster-ranges.ts';
import { signingCaPath } from './machine-components.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord, type ServerRecord } from './machine-home.ts';

const days = 5 * 365;

export async function ensureOwnCertificates(home: MachineHome, machine: MachineRecord): Promise<void> {
  const { cluster, name, address, server, agent } = machine;
  if (!server) return;
  const authority = await authorityOf(home.pki, server);
  const hosts = [
    '127.0.0.1',
    ...allAddresses(machine),
    name,
    ...(server.hostName ? [server.hostName] : []),
    ...server.names,
  ];
  const { services: serviceRange } = rangesOf(machine);
  await ensureServerCertificates(home.pki, authority, { cell: cluster, hosts, serviceRange });
  const ensure = (file: string, request: Omit<CertificateRequest, 'days'>) =>
    ensureKeyPair(authority, join(home.pki, file), { ...request, days });
  if (server.member) {
    const storeAuthority = await authorityOf(home.storePki, server);
    const wanted = { commonName: name, hosts: ['127.0.0.1', address], usage: 'both', days } as const;
    await ensureKeyPair(storeAuthority, join(home.storePki, 'member'), wanted);
  }
  const url = `https://${hostAndPort(address, server.port)}`;
  for (const { file, commonName, organization } of controlPlaneClients) {
    const pair = await ensure(file, { commonName, organizations: [organization], usage: 'client' });
    if (file === 'admin') await writeAdminKubeconfig(home, { cluster, url, pair });
    else await writeComponentKubeconfig(home, { cluster, url, user: file, certificate: file });
  }
  if (!agent) return;
  const node = { commonName: `system:node:${name}`, organizations: ['system:nodes'] };
  await ensure('node', { ...node, hosts: [name, address], usage: 'server' });
  await ensure('node-client', { ...node, usage: 'client' });
  await writeComponentKubeconfig(home, { cluster, url, user: 'node', certificate: 'node-client' });
}

/**
 * Returns the CA that this server uses to sign certificates. On the cluster's first server, also creates the
 * root CA if it does not exist yet.
 */
function authorityOf(directory: string, server: ServerRecord): Promise<KeyPair> {
  const base = signingCaPath(directory, server);
  return base === join(directory, 'ca') ? ensureCa(directory) : readKeyPair(base);
}

/**
 * Returns this API server's URL, followed by the other API server URLs that the kubeconfig `file` already
 * lists.
 */
async function serversIn(file: string, url: string): Promise<string[]> {
  const { servers = [] } = existsSync(file) ? await loadClusterConfig([file]) : {};
  return [...new Set([url, ...servers])];
}

interface AdminKubeconfig {
  cluster: string;
  url: string;
  pair: KeyPair;
}

/** Writes admin.kubeconfig with embedded certificates, so that it can be copied to other machines. */
async function writeAdminKubeconfig(
  home: MachineHome,
  { cluster, url, pair }: AdminKubeconfig,
): Promise<void> {
  const file = kubeconfigIn(home, 'admin');
  const identity = { clientCertificate: pair.certPem, clientKey: pair.keyPem };
  const ca = await readFile(join(home.pki, 'ca.crt'), 'utf8');
  const servers = await serversIn(file, url);
  const config = { server: url, servers, ca, ...identity, namespace: 'default' };
  await writeKubeconfig(file, kubeconfigOf(cluster, config));
}

export interface ComponentKubeconfig {
  cluster: string;
  url: string;
  /** The name of the kubeconfig's user. It also determines the file name, `<user>.kubeconfig`. */
  user: string;
  /** The base name of the client certificate and key in pki/, without the extension. */
  certificate: string;
}

export async function writeComponentKubeconfig(
  home: MachineHome,
  { cluster, url, user, certificate }: ComponentKubeconfig,
): Promise<void> {
  const files = {
    'client-certificate': `pki/${certificate}.crt`,
    'client-key': `pki/${certificate}.key`,
  };
  const file = kubeconfigIn(home, user);
  const extensions = [{ name: serversExtension, extension: await serversIn(file, url) }];
  await writeKubeconfig(file, {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': cluster,
    clusters: [
      { name: cluster, cluster: { server: url, 'certificate-authority': 'pki/ca.crt', extensions } },
    ],
    users: [{ name: user, user: files }],
    contexts: [{ name: cluster, context: { cluster, user, namespace: 'default' } }],
  });
}
