/**
 * The Service `kube-dns` in `kube-system`, which manifests written for Kubernetes name as their resolver. The
 * API servers create it without a selector or endpoints, and each node forwards its cluster IP to the node's
 * own DNS server.
 */
import { systemNamespace } from '../names.ts';
import type { Service } from './service-schema.ts';

export const dnsService = { namespace: systemNamespace, name: 'kube-dns' } as const;

/** Label on Service, set by the API server. Distinguishes the built-in DNS Service from a user's. */
export const nodeDnsLabel = 'gantry.dev/node-dns';

/** The Service's ports, with the names that they have in Kubernetes. */
export const dnsServicePorts = [
  { name: 'dns', protocol: 'UDP', port: 53 },
  { name: 'dns-tcp', protocol: 'TCP', port: 53 },
] as const;

/**
 * Returns whether the nodes' DNS servers serve this Service. A user who gives the built-in Service a selector
 * turns it into an ordinary one.
 */
export function isServedByNodes({ metadata, spec }: Pick<Service, 'metadata' | 'spec'>): boolean {
  return metadata.labels?.[nodeDnsLabel] === 'true' && Object.keys(spec.selector ?? {}).length === 0;
}
