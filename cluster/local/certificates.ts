/** Issues a local cluster's certificates, and writes a kubeconfig with embedded certificates for each client. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hostAndPort } from '../../lib/ip-address.ts';
import {
  ensureControlPlaneCertificates,
  ensureKeyPair,
  nodeRequest,
  writeEmbeddedKubeconfig,
} from '../certificates.ts';
import { type ClusterHome, type ClusterRecord, kubeconfigOf, nodePlaces } from './cluster-home.ts';
import { controlPlanePlan } from './components.ts';

export async function ensureCertificates(home: ClusterHome, record: ClusterRecord): Promise<void> {
  const { authority, clients } = await ensureControlPlaneCertificates(controlPlanePlan(home, record));
  const [onHost = '127.0.0.1', onBridge = onHost] = record.apiAddresses;
  const accessAt = (address: string) => ({
    context: home.contextName,
    server: `https://${hostAndPort(address, record.apiPort)}`,
    ca: authority.certPem,
  });
  for (const { user, pair } of clients) {
    const file = user === 'admin' ? home.kubeconfigFile : kubeconfigOf(home, user);
    await writeEmbeddedKubeconfig(file, pair, accessAt(onHost));
  }
  for (const node of record.nodes) {
    const { pki, kubeconfig } = nodePlaces(home, node);
    const pair = await ensureKeyPair(authority, join(pki, 'node'), nodeRequest(node, 'both'));
    await writeFile(join(pki, 'ca.crt'), authority.certPem);
    await writeEmbeddedKubeconfig(kubeconfig, pair, accessAt(node.networkNamespace ? onBridge : onHost));
  }
}
