/**
 * Checks certificate requests against the rules of each signer. Pure functions.
 *
 * The Kubernetes signers issue API client certificates, node client certificates and node serving
 * certificates. They use the same rules and messages as kube-controller-manager. Gantry's own signers issue
 * intermediate CAs for the control plane servers.
 */

import type { ObjectMeta } from '../../meta/object-meta.ts';
import { serversGroup } from '../access/bootstrap-secret.ts';
import { serviceSigner, taskOfHost } from '../tasks/service-identity.ts';

export const kubernetesSigners = {
  client: 'kubernetes.io/kube-apiserver-client',
  nodeClient: 'kubernetes.io/kube-apiserver-client-kubelet',
  nodeServer: 'kubernetes.io/kubelet-serving',
} as const;

/**
 * The names of the signers that issue intermediate CAs to control plane servers. A server uses its
 * intermediate CA to sign cluster or etcd certificates. The private key of that CA never leaves the server.
 */
export const gantrySigners = {
  /** The signer of the intermediate CAs with which servers sign cluster certificates. */
  authority: 'gantry.dev/authority',
  /** The signer of the intermediate CAs with which servers sign etcd certificates. */
  storeAuthority: 'gantry.dev/store-authority',
} as const;

export const nodeUserPrefix = 'system:node:';

/**
 * The groups that have full permissions, or that can escalate to full permissions. A request to sign a
 * certificate for one of these groups is never granted.
 */
export const privilegedGroups = ['system:masters', 'system:gantry', serversGroup];

/**
 * Annotation on CertificateSigningRequest, set by the API server. The host names and addresses that it has verified
 * to belong to the requester. No client can set it.
 */
const verifiedHostsAnnotation = 'gantry.dev/vouched-hosts';

export function verifiedHosts({ annotations = {} }: Pick<ObjectMeta, 'annotations'>): string[] {
  return annotations[verifiedHostsAnnotation]?.split(',') ?? [];
}

export function setVerifiedHosts(metadata: Pick<ObjectMeta, 'annotations'>, hosts: readonly string[]): void {
  const { [verifiedHostsAnnotation]: _given, ...others } = metadata.annotations ?? {};
  const annotations = {
    ...others,
    ...(hosts.length > 0 ? { [verifiedHostsAnnotation]: hosts.join(',') } : {}),
  };
  if (Object.keys(annotations).length > 0) metadata.annotations = annotations;
  else delete metadata.annotations;
}

/** The subject and alternative names in a PKCS #10 certificate request. */
export interface RequestedCertificate {
  commonName: string;
  organizations: readonly string[];
  names: readonly { type: 'dns' | 'ip' | 'email' | 'url'; value: string }[];
}

/** The reason why a request cannot be signed, or undefined if it can. */
export type SigningError = string | undefined;

function privilegedGroupError({ organizations }: RequestedCertificate): SigningError {
  const group = organizations.find((each) => privilegedGroups.includes(each));
  return group === undefined ? undefined : forbiddenGroup(group);
}

export function forbiddenGroup(group: string): string {
  return `use of ${kubernetesSigners.client} signer with ${group} group is not allowed`;
}

/** Returns the reason why the named signer rejects the request, or undefined if it may sign. */
export function whyNotSigned(
  signerName: string,
  requested: RequestedCertificate,
  usages: readonly string[],
): SigningError {
  switch (signerName) {
    case kubernetesSigners.client:
      return privilegedGroupError(requested) ?? clientUsages(usages);
    case kubernetesSigners.nodeClient:
      return (
        nodeGroup(requested) ??
        nameOf(requested, { dns: 'DNS', email: 'Email', ip: 'IP', url: 'URI' }) ??
        nodeName(requested) ??
        exactUsages(usages, 'client auth')
      );
    case kubernetesSigners.nodeServer:
      return (
        nodeGroup(requested) ??
        (requested.names.some(({ type }) => type === 'dns' || type === 'ip')
          ? undefined
          : 'DNS or IP subjectAltName is required') ??
        nameOf(requested, { email: 'Email', url: 'URI' }) ??
        exactUsages(usages, 'server auth') ??
        nodeName(requested)
      );
    case gantrySigners.authority:
    case gantrySigners.storeAuthority:
      return (
        nameOf(requested, { dns: 'DNS', email: 'Email', ip: 'IP', url: 'URI' }) ??
        (requested.commonName === '' ? 'subject common name is required' : undefined) ??
        (usages.length === 1 && usages[0] === 'cert sign'
          ? undefined
          : 'this signer requires spec.usages to be exactly ["cert sign"]')
      );
    case serviceSigner:
      return requested.names.length === 1 && taskOfHost(requested.names[0]?.value ?? '')
        ? undefined
        : 'the certificate request must have exactly one subjectAltName: the task name, then its namespace, then ".task", such as web-0.default.task';
    default:
      return `unknown signer "${signerName}"`;
  }
}

function nodeGroup({ organizations }: RequestedCertificate): SigningError {
  const isNode = organizations.length === 1 && organizations[0] === 'system:nodes';
  return isNode ? undefined : 'subject organization is not system:nodes';
}

function nodeName({ commonName }: RequestedCertificate): SigningError {
  return commonName.startsWith(nodeUserPrefix)
    ? undefined
    : 'subject common name does not begin with system:node:';
}

function nameOf({ names }: RequestedCertificate, forbidden: Partial<Record<string, string>>): SigningError {
  const word = names.map(({ type }) => forbidden[type]).find((each) => each !== undefined);
  return word === undefined ? undefined : `${word} subjectAltNames are not allowed`;
}

function clientUsages(usages: readonly string[]): SigningError {
  const known = ['digital signature', 'key encipherment', 'client auth'];
  const wrong = usages.find((usage) => !known.includes(usage));
  if (wrong !== undefined) return `invalid usage for client certificate: ${wrong}`;
  return usages.includes('client auth')
    ? undefined
    : 'missing required usage for client certificate: client auth';
}

/**
 * Checks that the requested key usages are exactly "digital signature" and `purpose`. "key encipherment" is
 * also allowed. It is optional because only RSA keys support it.
 */
function exactUsages(usages: readonly string[], purpose: string): SigningError {
  const needed = ['digital signature', purpose];
  const all = [...needed, 'key encipherment'].sort();
  const isExact =
    needed.every((usage) => usages.includes(usage)) && usages.every((usage) => all.includes(usage));
  return isExact ? undefined : `usages did not match [${all.join(' ')}]`;
}
