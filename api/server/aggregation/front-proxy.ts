/**
 * The front-proxy client certificate, which the API server presents when it proxies requests to aggregated
 * API servers. Those servers trust the headers that identify the user only if the connection presents this
 * certificate.
 *
 * The certificate has a dedicated CA, which is published in the ConfigMap
 * kube-system/extension-apiserver-authentication. All API servers share the certificate through a Secret.
 */
import { mapValues } from '../../../lib/maps.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { createCertificateAuthority, issueCertificate } from '../access/pki.ts';
import type { Backend } from '../call.ts';
import { ensureObject } from '../reconcilers/bootstrap.ts';

const client = 'front-proxy-client';
const published = 'extension-apiserver-authentication';
/** The Role that the charts of aggregated API servers bind in order to read the published ConfigMap. */
const readerRole = 'extension-apiserver-authentication-reader';
/** The validity of the front-proxy client certificate in days, just under the ten years of its CA. */
const days = 3649;

/** The front-proxy CA certificate, client certificate and private key, all as PEM. */
export interface FrontProxy {
  ca: string;
  cert: string;
  key: string;
}

/** Returns the front-proxy credentials, and creates them first if their Secret does not exist. */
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
      data: mapValues(data, (pem) => Buffer.from(pem).toString('base64')),
    });
    // Another API server may have created the Secret first, with a different certificate. Wait for the watch
    // cache to catch up, and use the stored certificate instead of the one generated above.
    await backend.cache.waitUntilCurrent();
  }
  return secrets.get(key)!.fact(readFrontProxy);
}

function readFrontProxy({ data }: AnyObject & { data?: Record<string, string> }): FrontProxy {
  const pem = (name: string): string => Buffer.from(data?.[name] ?? '', 'base64').toString();
  return { ca: pem('ca.crt'), cert: pem('tls.crt'), key: pem('tls.key') };
}

/**
 * Publishes the CAs and header names that aggregated API servers need to authenticate requests. `clientCa` is
 * the CA that signs the cluster's client certificates.
 */
export async function publishFrontProxy(backend: Backend, clientCa: string): Promise<void> {
  const { ca } = await frontProxyOf(backend);
  const metadata = { name: published, namespace: systemNamespace };
  const data = {
    'client-ca-file': clientCa,
    'requestheader-client-ca-file': ca,
    'requestheader-allowed-names': JSON.stringify([client]),
    'requestheader-extra-headers-prefix': '["X-Remote-Extra-"]',
    'requestheader-group-headers': '["X-Remote-Group"]',
    'requestheader-uid-headers': '["X-Remote-Uid"]',
    'requestheader-username-headers': '["X-Remote-User"]',
  };
  await ensureObject(backend, names.ConfigMap, { metadata, data });
  // An existing ConfigMap may have a CA from before a rotation, or lack a key that an older server did not write.
  const { group, version, plural } = names.ConfigMap;
  const updated = (old: AnyObject): AnyObject => ({
    ...old,
    data: { ...(old['data'] as object), ...data },
  });
  await backend.objects.change(
    backend.kinds.byPlural(group, version, plural)!.kind,
    `${systemNamespace}/${published}`,
    (current) => ({ type: 'put', object: updated(current.parse()) }),
    { dryRun: false },
  );
  await ensureObject(backend, names.Role, {
    metadata: { name: readerRole, namespace: systemNamespace },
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
