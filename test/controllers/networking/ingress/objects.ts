/** Builders for the objects that the ingress controller and proxies read from their caches. */
import { webcrypto } from 'node:crypto';
import type {
  EndpointSlice,
  Ingress,
  IngressClass,
  Secret,
  Service,
} from '../../../../api/kinds/resources.ts';
import { loadX509, privateKeyPem } from '../../../../api/meta/certificates/x509.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import type { IngressClusterState } from '../../../../controllers/networking/ingress/route-draft.ts';

let age = 0;
/** Returns metadata that is newer than that of all previous objects. */
const metadata = (name: string, namespace = 'default') => ({
  name,
  namespace,
  uid: name,
  creationTimestamp: new Date(Date.UTC(2026, 0, 1) + ++age * 1000).toISOString(),
});

export const to = (name: string, number = 80) => ({ service: { name, port: { number } } });

/**
 * Builds an Ingress. `rules` maps a host and path, such as `shop.example/cart`, to a Service name. A leading
 * `=` makes the path exact.
 */
export function ingress(
  name: string,
  rules: Record<string, string>,
  { namespace, ...spec }: { namespace?: string } & Partial<NonNullable<Ingress['spec']>> = {},
): Ingress {
  const ruleOf = ([place, service]: [string, string]) => {
    const [, exact, host, path = ''] = /^(=?)([^/]*)(.*)$/.exec(place) ?? [];
    const pathType = exact ? 'Exact' : path ? 'Prefix' : 'ImplementationSpecific';
    return { ...(host ? { host } : {}), http: { paths: [{ path, pathType, backend: to(service) }] } };
  };
  return {
    metadata: metadata(name, namespace),
    spec: { ingressClassName: 'gantry', rules: Object.entries(rules).map(ruleOf), ...spec },
    status: {},
  } as Ingress;
}

/** Adds ingress-nginx annotations, which are given without their prefix. */
export function withNginx<T extends { metadata: { annotations?: object } }>(
  object: T,
  values: Record<string, string>,
): T {
  const entries = Object.entries(values).map(([name, value]) => [
    `nginx.ingress.kubernetes.io/${name}`,
    value,
  ]);
  const annotations = { ...object.metadata.annotations, ...Object.fromEntries(entries) };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export function opaqueSecret(name: string, texts: Record<string, string>): Secret {
  const data = Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString('base64')]);
  return { metadata: { name, namespace: 'default' }, data: Object.fromEntries(data) } as Secret;
}

export function service(name: string, ports: object[] = [{ port: 80 }], more: object = {}): Service {
  const spec = { type: 'ClusterIP', ports: ports.map((port) => ({ protocol: 'TCP', ...port })), ...more };
  return { metadata: metadata(name), spec } as unknown as Service;
}

/** Builds an EndpointSlice. `endpoints` maps a task name to an address, or to an address and conditions. */
export function slice(
  endpoints: Record<string, string | [string, object]>,
  ports: object[] = [{ name: '', port: 8080 }],
): EndpointSlice {
  return {
    ports,
    endpoints: Object.entries(endpoints).map(([name, about]) => {
      const [address, conditions] = typeof about === 'string' ? [about, { ready: true }] : about;
      return { addresses: [address], conditions, targetRef: { kind: 'Task', name } };
    }),
  } as unknown as EndpointSlice;
}

export const ownClass = {
  metadata: { name: 'gantry' },
  spec: { controller: 'gantry.dev/ingress' },
} as IngressClass;

export function world(
  ingresses: Ingress[],
  {
    services = {},
    secrets = {},
    classes = [ownClass],
  }: {
    services?: Record<string, [Service, ...EndpointSlice[]]>;
    secrets?: Record<string, Secret>;
    classes?: IngressClass[];
  } = {},
): IngressClusterState {
  return {
    ingresses,
    classes,
    service: (key) => services[key]?.[0],
    slices: (key) => services[key]?.slice(1) as EndpointSlice[],
    secret: (key) => secrets[key],
  };
}

/** Returns a TLS Secret with a certificate for the host. */
export async function secretFor(host: string): Promise<Secret> {
  const authority = await createCertificateAuthority();
  const made = await issueCertificate(authority, {
    commonName: host,
    hosts: [host],
    usage: 'server',
    days: 1,
  });
  return secretOf(host, made);
}

/** Returns a TLS Secret with a 1024-bit RSA key, which is too short to be accepted. */
export async function secretWithShortKey(host: string): Promise<Secret> {
  const x509 = await loadX509();
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  const sizes = { modulusLength: 1024, publicExponent: new Uint8Array([1, 0, 1]) };
  const keys = await webcrypto.subtle.generateKey({ ...algorithm, ...sizes }, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    { name: [{ CN: [host] }], keys, signingAlgorithm: algorithm },
    webcrypto,
  );
  return secretOf(host, { certPem: certificate.toString('pem'), keyPem: await privateKeyPem(x509, keys) });
}

function secretOf(host: string, { certPem, keyPem }: { certPem: string; keyPem: string }): Secret {
  return opaqueSecret(host, { 'tls.crt': certPem, 'tls.key': keyPem });
}
