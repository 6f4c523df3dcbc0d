/**
 * As whom this server passes requests on: with a client certificate of an authority of its own, beside which aggregated
 * servers believe the headers that name the user. The API servers of a cluster share it through a Secret, and tell of it
 * where such servers look: in ConfigMap kube-system/extension-apiserver-authentication.
 */
import { names, systemNamespace } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { createCertificateAuthority, issueCertificate } from '../access/pki.ts';
import type { Backend } from '../call.ts';
import { ensureObject } from '../reconcilers/bootstrap.ts';

const client = 'front-proxy-client';
const published = 'extension-apiserver-authentication';
/** As long as the authority that signs it. */
const days = 3649;

/** PEM. */
export interface FrontProxy {
  ca: string;
  cert: string;
  key: string;
}

/** Makes it when there is none. */
export async function frontProxyOf(backend: Backend): Promise<FrontProxy> {
  const secrets = backend.cache.kind(names.Secret);
  const key = `${systemNamespace}/${client}`;
  if (!secrets.get(key)) {
    const authority = await createCertificateAuthority();
    const issued = await issueCertificate(authority, { commonName: client, usage: 'client', days });
    const data = { 'ca.crt': authority.certPem, 'tls.crt': issued.certPem, 'tls.key': issued.keyPem };
    await ensureObject(backend, names.Secret, {
      metadata: { name: client, namespace: systemNamespace },
      type: 'kubernetes.io/tls',
      data: Object.fromEntries(
        Object.entries(data).map(([name, pem]) => [name, Buffer.from(pem).toString('base64')]),
      ),
    });
    // Another server may have been faster.
    await backend.cache.waitUntilCurrent();
  }
  return secrets.get(key)!.fact(readFrontProxy);
}

function readFrontProxy({ data }: AnyObject & { data?: Record<string, string> }): FrontProxy {
  const pem = (name: string): string => Buffer.from(data?.[name] ?? '', 'base64').toString();
  return { ca: pem('ca.crt'), cert: pem('tls.crt'), key: pem('tls.key') };
}

/** Tells aggregated servers whom to believe; `clientCa` is the authority of the cluster's own users. */
export async function publishFrontProxy(backend: Backend, clientCa: string): Promise<void> {
  const { ca } = await frontProxyOf(backend);
  const metadata = { name: published, namespace: systemNamespace };
  const authorities = { 'client-ca-file': clientCa, 'requestheader-client-ca-file': ca };
  await ensureObject(backend, names.ConfigMap, {
    metadata,
    data: {
      ...authorities,
      'requestheader-allowed-names': JSON.stringify([client]),
      'requestheader-extra-headers-prefix': '["X-Remote-Extra-"]',
      'requestheader-group-headers': '["X-Remote-Group"]',
      'requestheader-username-headers': '["X-Remote-User"]',
    },
  });
  // Either CA may have been replaced since.
  const { group, version, plural } = names.ConfigMap;
  const updated = (old: AnyObject): AnyObject => ({
    ...old,
    data: { ...(old['data'] as object), ...authorities },
  });
  await backend.objects.change(
    backend.kinds.byPlural(group, version, plural)!.kind,
    `${systemNamespace}/${published}`,
    (current) => ({ type: 'put', object: updated(current.parse()) }),
    { dryRun: false },
  );
  await ensureObject(backend, names.Role, {
    metadata: { name: `${published}-reader`, namespace: systemNamespace },
    rules: [
      {
        verbs: ['get', 'list', 'watch'],
        apiGroups: [''],
        resources: ['configmaps'],
        resourceNames: [published],
      },
    ],
  });
}
