/** Creates the `kube-dns` Service (api/kinds/services/dns-service.ts). Never changes one that exists. */
import { type AddressRange, addressText, familyNames, rangeFamily } from '../../../lib/ip-address.ts';
import { names } from '../../kinds/names.ts';
import { dnsService, dnsServicePorts, nodeDnsLabel } from '../../kinds/services/dns-service.ts';
import { keyOf } from '../../meta/object-meta.ts';
import { freeAddress } from '../admission/service-address.ts';
import type { Backend } from '../call.ts';
import { isTakenClaim } from '../writes/claims.ts';
import { ensureObject } from './bootstrap.ts';

/** The position of the Service's address in the Service CIDR. kubeadm and k3s use the same one. */
const usualOffset = 10n;

/** The Service gets the usual address, such as 10.96.0.10, unless another Service has it. */
export async function ensureDnsService(backend: Backend, range: AddressRange): Promise<void> {
  if (backend.cache.kind(names.Service).get(keyOf({ metadata: dnsService }))) return;
  const create = (clusterIP: string): Promise<void> =>
    ensureObject(backend, names.Service, {
      metadata: { ...dnsService, labels: { 'k8s-app': 'kube-dns', [nodeDnsLabel]: 'true' } },
      spec: {
        clusterIP,
        clusterIPs: [clusterIP],
        ports: dnsServicePorts.map((port) => ({ ...port })),
        ipFamilies: [familyNames[rangeFamily(range)]],
        ipFamilyPolicy: 'SingleStack',
      },
    });
  try {
    await create(
      usualOffset < range.size ? addressText(range.base + usualOffset) : freeAddress(backend, range),
    );
  } catch (error) {
    if (!isTakenClaim(error)) throw error;
    await create(freeAddress(backend, range));
  }
}
