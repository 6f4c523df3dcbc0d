/** How certificates that come by themselves are asked for, and what is said of them: annotations of an Ingress, or of what else has TLS. */
import { publicNamespace } from '../access/cluster-info.ts';
import { systemNamespace } from '../names.ts';

/** `auto`: the Secrets that it names for TLS are made and renewed by the cluster (controllers/certificates). */
export const certificateAnnotation = 'gantry.dev/certificate';
export const automatic = 'auto';

/** What is waited for, or when the certificates end. Written by the controllers. */
export const certificateStatusAnnotation = 'gantry.dev/certificate-status';

/**
 * While an authority looks at the hosts: the thumbprint of the account that asks (RFC 8555, 8.1), by which every proxy can answer for any
 * token. It gives nobody more than the object has: whoever may write it leads all requests of its hosts.
 */
export const challengeAnnotation = 'gantry.dev/acme-thumbprint';

/** SHA-256 in base64url. */
export const isThumbprint = (text: string | undefined): text is string => /^[\w-]{43}$/.test(text ?? '');

/** Where certificates come from: a ConfigMap that the operator writes, and a Secret with the key by which the authority knows its customer. */
export const acmeRecord = { namespace: systemNamespace, name: 'gantry-acme' } as const;

/** The certificates of the authorities that the cluster has for ways in, and for services among themselves; ConfigMaps that everybody may read. */
export const ownAuthority = { namespace: publicNamespace, name: 'gantry-ingress-authority' } as const;
export const serviceAuthority = { namespace: publicNamespace, name: 'gantry-service-authority' } as const;
