/**
 * Creates the job that runs docker-registry, with its volume and its certificates. The objects are never
 * updated, so administrators can customize them, or create the claim in advance.
 */
import { findRegistryProgram, imageRegistry, registryFiles } from '../../kinds/images/registry-names.ts';
import { names } from '../../kinds/names.ts';
import { localClassName } from '../../kinds/storage/volume-names.ts';
import { autoGrowAnnotation } from '../../kinds/storage/volume-size.ts';
import { createCertificateAuthority, issueCertificate } from '../access/pki.ts';
import type { Backend } from '../call.ts';
import { ensureObject } from '../reconcilers/bootstrap.ts';

export const registryPort = 5000;
export const registryKey = `${imageRegistry.namespace}/${imageRegistry.name}`;

const config = {
  version: '0.1',
  log: { level: 'error', accesslog: { disabled: true } },
  storage: {
    filesystem: { rootdirectory: registryFiles.data },
    maintenance: { uploadpurging: { enabled: true, age: '24h', interval: '1h', dryrun: false } },
  },
  http: {
    addr: `:${registryPort}`,
    relativeurls: true,
    tls: { certificate: '/tls/tls.crt', key: '/tls/tls.key', clientcas: ['/tls/ca.crt'] },
  },
};

/**
 * Runs docker-registry. Garbage collection takes the lock and kills the registry, and the script starts it again
 * once the lock is free. After any other exit, the container restarts. Version 3 exports traces by default.
 */
const script = `${findRegistryProgram}
echo '${JSON.stringify(config)}' >${registryFiles.config}
trap 'exit 0' TERM
while :; do
  { flock 9; env -i PATH="$PATH" OTEL_TRACES_EXPORTER=none $registry serve ${registryFiles.config} 9>&- & echo $! >${registryFiles.pid}; } 9>${registryFiles.lock}
  wait $!
  if flock -n ${registryFiles.lock} true; then exit 1; fi
done`;

const jobSpec = {
  type: 'Service',
  priorityClassName: 'system-cluster-critical',
  template: {
    spec: {
      hostNetwork: false,
      automountServiceAccountToken: false,
      volumes: [
        { name: 'data', persistentVolumeClaim: { claimName: imageRegistry.name } },
        { name: 'tls', secret: { secretName: imageRegistry.name, defaultMode: 0o400 } },
        { name: 'run', emptyDir: {} },
      ],
      containers: [
        {
          name: 'registry',
          command: ['sh', '-c', script],
          resources: { requests: { cpu: '100m', memory: '64Mi' } },
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
          terminationMessagePolicy: 'FallbackToLogsOnError',
          volumeMounts: [
            { name: 'data', mountPath: registryFiles.data },
            { name: 'tls', mountPath: '/tls' },
            { name: 'run', mountPath: '/run/registry' },
          ],
        },
      ],
    },
  },
};

/** Creates whichever of the registry's objects are missing. */
export async function ensureRegistry(backend: Backend): Promise<void> {
  if (!backend.cache.kind(names.Secret).get(registryKey))
    await ensureObject(backend, names.Secret, { metadata: imageRegistry, data: await createCertificates() });
  await ensureObject(backend, names.PersistentVolumeClaim, {
    metadata: { ...imageRegistry, annotations: { [autoGrowAnnotation]: '100Gi' } },
    spec: {
      accessModes: ['ReadWriteOnce'],
      storageClassName: localClassName,
      resources: { requests: { storage: '5Gi' } },
    },
  });
  await ensureObject(backend, names.Job, { metadata: imageRegistry, spec: structuredClone(jobSpec) });
}

/** Creates the one certificate that the registry and the API servers share. Its CA's key is discarded. */
async function createCertificates(): Promise<Record<string, string>> {
  const { name } = imageRegistry;
  const authority = await createCertificateAuthority(`${name}-ca`);
  const pair = await issueCertificate(authority, {
    commonName: name,
    hosts: [name],
    usage: 'both',
    days: 3650,
  });
  return { 'ca.crt': btoa(authority.certPem), 'tls.crt': btoa(pair.certPem), 'tls.key': btoa(pair.keyPem) };
}
