/**
 * What Kubernetes' own signers sign: certificates for clients of the API server, and for node agents as clients and as
 * servers; the rules and their words are kube-controller-manager's. And what Gantry's sign: authorities for its servers. Pure.
 */

import type { ObjectMeta } from '../../meta/object-meta.ts';
import { serversGroup } from '../access/bootstrap-secret.ts';
import { serviceSigner, taskOfHost } from '../tasks/service-identity.ts';

export const kubernetesSigners = {
  client: 'kubernetes.io/kube-apiserver-client',
  nodeClient: 'kubernetes.io/kube-apiserver-client-kubelet',
  nodeServer: 'kubernetes.io/kubelet-serving',
} as const;

/** Intermediate authorities: their owner signs for the cluster, or for its store, with a key that never left it. */
export const gantrySigners = {
  authority: 'gantry.dev/authority',
  storeAuthority: 'gantry.dev/store-authority',
} as const;

export const nodeUserPrefix = 'system:node:';

/** Who is in them may do everything, or become somebody who may: such certificates nobody gets by asking. */
export const almightyGroups = ['system:masters', 'system:gantry', serversGroup];

/** Of a request: names and addresses that the API server knows to be those of who asks; only it writes this. */
const vouchedAnnotation = 'gantry.dev/vouched-hosts';

export function vouchedHosts({ annotations = {} }: Pick<ObjectMeta, 'annotations'>): string[] {
  return annotations[vouchedAnnotation]?.split(',') ?? [];
}

export function vouchFor(metadata: Pick<ObjectMeta, 'annotations'>, hosts: readonly string[]): void {
  const { [vouchedAnnotation]: _given, ...others } = metadata.annotations ?? {};
  const annotations = { ...others, ...(hosts.length > 0 ? { [vouchedAnnotation]: hosts.join(',') } : {}) };
  if (Object.keys(annotations).length > 0) metadata.annotations = annotations;
  else delete metadata.annotations;
}

/** What a request in PKCS #10 asks for. */
export interface AskedCertificate {
  commonName: string;
  organizations: readonly string[];
  names: readonly { type: 'dns' | 'ip' | 'email' | 'url'; value: string }[];
}

/** Undefined: it may be signed. */
export type Refusal = string | undefined;

function almightyGroup({ organizations }: AskedCertificate): Refusal {
  const group = organizations.find((each) => almightyGroups.includes(each));
  return group === undefined ? undefined : forbiddenGroup(group);
}

export function forbiddenGroup(group: string): string {
  return `use of ${kubernetesSigners.client} signer with ${group} group is not allowed`;
}

/** Whether one of these signers is asked, and why it refuses. */
export function whyNotSigned(
  signerName: string,
  asked: AskedCertificate,
  usages: readonly string[],
): Refusal {
  switch (signerName) {
    case kubernetesSigners.client:
      return almightyGroup(asked) ?? clientUsages(usages);
    case kubernetesSigners.nodeClient:
      return (
        nodeGroup(asked) ??
        nameOf(asked, { dns: 'DNS', email: 'Email', ip: 'IP', url: 'URI' }) ??
        nodeName(asked) ??
        exactUsages(usages, 'client auth')
      );
    case kubernetesSigners.nodeServer:
      return (
        nodeGroup(asked) ??
        (asked.names.some(({ type }) => type === 'dns' || type === 'ip')
          ? undefined
          : 'DNS or IP subjectAltName is required') ??
        nameOf(asked, { email: 'Email', url: 'URI' }) ??
        exactUsages(usages, 'server auth') ??
        nodeName(asked)
      );
    case gantrySigners.authority:
    case gantrySigners.storeAuthority:
      return (
        nameOf(asked, { dns: 'DNS', email: 'Email', ip: 'IP', url: 'URI' }) ??
        (asked.commonName === '' ? 'subject common name is required' : undefined) ??
        (usages.length === 1 && usages[0] === 'cert sign' ? undefined : 'usages did not match [cert sign]')
      );
    case serviceSigner:
      return asked.names.length === 1 && taskOfHost(asked.names[0]?.value ?? '')
        ? undefined
        : 'the one subjectAltName is to say for which task of a node it is: <task>.<namespace>.task';
    default:
      return 'no such signer';
  }
}

function nodeGroup({ organizations }: AskedCertificate): Refusal {
  const isNode = organizations.length === 1 && organizations[0] === 'system:nodes';
  return isNode ? undefined : 'subject organization is not system:nodes';
}

function nodeName({ commonName }: AskedCertificate): Refusal {
  return commonName.startsWith(nodeUserPrefix)
    ? undefined
    : 'subject common name does not begin with system:node:';
}

function nameOf({ names }: AskedCertificate, forbidden: Partial<Record<string, string>>): Refusal {
  const word = names.map(({ type }) => forbidden[type]).find((each) => each !== undefined);
  return word === undefined ? undefined : `${word} subjectAltNames are not allowed`;
}

function clientUsages(usages: readonly string[]): Refusal {
  const known = ['digital signature', 'key encipherment', 'client auth'];
  const wrong = usages.find((usage) => !known.includes(usage));
  if (wrong !== undefined) return `invalid usage for client certificate: ${wrong}`;
  return usages.includes('client auth')
    ? undefined
    : 'missing required usage for client certificate: client auth';
}

/** Only keys of RSA encipher others. */
function exactUsages(usages: readonly string[], purpose: string): Refusal {
  const needed = ['digital signature', purpose];
  const all = [...needed, 'key encipherment'].sort();
  const isExact =
    needed.every((usage) => usages.includes(usage)) && usages.every((usage) => all.includes(usage));
  return isExact ? undefined : `usages did not match [${all.join(' ')}]`;
}
