/**
 * The certificates and kubeconfigs of a local cluster: for the administrator, each component and each node.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { KeyPair } from '../../api/server/access/pki.ts';
import { kubeconfigOf as kubeconfigFor, writeKubeconfig } from '../../client/access/kubeconfig-file.ts';
import { hostAndPort } from '../../lib/ip-address.ts';
import {
  controlPlaneClients,
  ensureCa,
  ensureKeyPair,
  ensureServerCertificates,
  validityDays,
} from '../certificates.ts';
import type { ClusterHome, ClusterRecord, NodeRecord } from './cluster-home.ts';
import { serviceRangesOf } from './routes.ts';

export const kubeconfigOf = (home: ClusterHome, part: string): string =>
  join(home.kubeconfigs, `${part}.json`);
export const nodePki = (home: ClusterHome, node: string): string => join(home.pki, 'nodes', node);

export async function ensureCertificates(home: ClusterHome, record: ClusterRecord): Promise<void> {
  const authority = await ensureCa(home.pki);
  const [adminAddress = '127.0.0.1', nodeAddress = adminAddress] = record.apiAddresses;
  const server = (address: string): string => `https://${hostAndPort(address, record.apiPort)}`;
  const { apiAddresses } = record;
  const serviceRange = serviceRangesOf(record).join(',') || undefined;
  await ensureServerCertificates(home.pki, authority, { cell: home.name, hosts: apiAddresses, serviceRange });
  if (record.etcd.length > 0) await ensureEtcdCertificate(home);
  for (const { file, commonName, organization } of controlPlaneClients) {
    const request = {
      commonName,
      organizations: [organization],
      usage: 'client',
      days: validityDays,
    } as const;
    const pair = await ensureKeyPair(authority, join(home.pki, file), request);
    const target = file === 'admin' ? home.kubeconfigFile : kubeconfigOf(home, file);
    await writeClientKubeconfig(target, { home, server: server(adminAddress), authority, pair });
  }
  for (const node of record.nodes) {
    const pair = await ensureNodeCertificate(home, authority, node);
    const address = node.networkNamespace ? nodeAddress : adminAddress;
    await writeClientKubeconfig(kubeconfigOf(home, `node-${node.name}`), {
      home,
      server: server(address),
      authority,
      pair,
    });
  }
}

/**
 * Issues one certificate that all etcd members and the API server share. In a local cluster, they all run as
 * the same user on 127.0.0.1.
 */
async function ensureEtcdCertificate({ storePki }: ClusterHome): Promise<void> {
  await mkdir(storePki, { recursive: true, mode: 0o700 });
  const request = {
    commonName: 'gantry-etcd',
    hosts: ['127.0.0.1'],
    usage: 'both',
    days: validityDays,
  } as const;
  await ensureKeyPair(await ensureCa(storePki), join(storePki, 'member'), request);
}

async function ensureNodeCertificate(
  home: ClusterHome,
  authority: KeyPair,
  { name, address }: NodeRecord,
): Promise<KeyPair> {
  const directory = nodePki(home, name);
  const request = {
    commonName: `system:node:${name}`,
    organizations: ['system:nodes'],
    hosts: [name, address],
    usage: 'both',
    days: validityDays,
  } as const;
  const pair = await ensureKeyPair(authority, join(directory, 'node'), request);
  await writeFile(join(directory, 'ca.crt'), authority.certPem);
  return pair;
}

interface ClientAccess {
  home: ClusterHome;
  server: string;
  authority: KeyPair;
  pair: KeyPair;
}

async function writeClientKubeconfig(
  file: string,
  { home, server, authority, pair }: ClientAccess,
): Promise<void> {
  const identity = { clientCertificate: pair.certPem, clientKey: pair.keyPem };
  await writeKubeconfig(
    file,
    kubeconfigFor(home.contextName, {
      server,
      ca: authority.certPem,
      ...identity,
      namespace: 'default',
    }),
  );
}
