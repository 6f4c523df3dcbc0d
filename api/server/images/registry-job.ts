/**
 * Creates the replicas of the registry: jobs that run docker-registry, with their volumes and certificates. The objects
 * are never updated, so administrators can customize them, or create the first claim in advance.
 */
import {
  findRegistryProgram,
  imageRegistry,
  registryFiles,
  replicaNames,
} from '../../kinds/images/registry-names.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { hostnameLabel, names } from '../../kinds/names.ts';
import { poolLabel } from '../../kinds/nodes/node-labels.ts';
import { localClassName } from '../../kinds/storage/volume-names.ts';
import { autoGrowAnnotation } from '../../kinds/storage/volume-size.ts';
import { createCertificateAuthority, issueCertificate } from '../access/pki.ts';
import type { Backend } from '../call.ts';
import { ensureObject } from '../reconcilers/bootstrap.ts';
import {
  elasticPools,
  hasSpareNode,
  isBound,
  isMember,
  isOnSharedStorage,
  keyOfReplica,
  type Replica,
  replicasOf,
} from './registry-replicas.ts';

export const wantedCopies = 2;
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

const jobSpecOf = (name: string, affinity: object | undefined): object => ({
  type: 'Service',
  priorityClassName: 'system-cluster-critical',
  template: {
    spec: {
      ...(affinity && { affinity }),
      hostNetwork: false,
      automountServiceAccountToken: false,
      volumes: [
        { name: 'data', persistentVolumeClaim: { claimName: name } },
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
});

/**
 * Creates whichever of the registry's objects are missing, and adds a replica if there are fewer than `members` and a
 * node can take one. The first replica is created in any case.
 */
export async function ensureRegistry(backend: Backend, members: number): Promise<void> {
  const { cache } = backend;
  if (!cache.kind(names.Secret).get(registryKey))
    await ensureObject(backend, names.Secret, { metadata: imageRegistry, data: await createCertificates() });
  const replicas = replicasOf(cache);
  const lackingJob = replicas
    .map(({ name }) => name)
    .filter((name) => !cache.kind(names.Job).get(keyOfReplica(name)));
  const isFree = (name: string): boolean => !cache.kind(names.PersistentVolumeClaim).get(keyOfReplica(name));
  const added = needsReplica(backend, replicas, members) ? replicaNames.find(isFree) : undefined;
  if (added !== undefined)
    await ensureObject(backend, names.PersistentVolumeClaim, claimLike(added, replicas[0]));
  const created = [...lackingJob, ...(added === undefined ? [] : [added])];
  for (const name of created) {
    const spec = jobSpecOf(name, affinityOf(backend, name, replicas));
    await ensureObject(backend, names.Job, { metadata: { ...imageRegistry, name }, spec });
  }
  if (created.length > 0) await cache.waitUntilCurrent();
}

function needsReplica({ cache }: Backend, replicas: readonly Replica[], wanted: number): boolean {
  if (replicas.length === 0) return true;
  const members = replicas.filter(isMember);
  // Until a claim is bound, it is unknown whether its volume is shared, and which node the next replica must avoid.
  if (members.length >= wanted || members.some((each) => !isBound(each) || isOnSharedStorage(each)))
    return false;
  return hasSpareNode(cache, replicas);
}

/** A further claim gets the size and the class of an existing one, and its labels, by which backups select claims. */
function claimLike(name: string, model: Replica | undefined): Parameters<typeof ensureObject>[2] {
  const { metadata, spec } = model?.claim ?? {};
  const maximum = model ? metadata?.annotations?.[autoGrowAnnotation] : '100Gi';
  return {
    metadata: {
      ...imageRegistry,
      name,
      ...(metadata?.labels && { labels: { ...metadata.labels } }),
      ...(maximum !== undefined && { annotations: { [autoGrowAnnotation]: maximum } }),
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      storageClassName: spec?.storageClassName || localClassName,
      resources: { requests: { storage: spec?.resources.requests['storage'] ?? '1Gi' } },
    },
  };
}

/**
 * The node affinity keeps a new replica from taking the node of a member whose task is restarting. The anti-affinity
 * keeps the replicas apart when their volumes move.
 */
function affinityOf({ cache }: Backend, name: string, replicas: readonly Replica[]): object | undefined {
  const others = replicas.filter((replica) => replica.name !== name);
  if (others.length === 0) return undefined;
  const isPlaced = replicas.some((replica) => replica.name === name && isBound(replica));
  const matchExpressions = [
    {
      key: hostnameLabel,
      operator: 'NotIn',
      values: others.filter(isMember).flatMap(({ node }) => node ?? []),
    },
    { key: poolLabel, operator: 'NotIn', values: elasticPools(cache) },
  ].filter(({ values }) => values.length > 0 && !isPlaced);
  const otherJobs = {
    key: jobNameLabel,
    operator: 'In',
    values: replicaNames.filter((each) => each !== name),
  };
  return {
    ...(matchExpressions.length > 0 && {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
      },
    }),
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: hostnameLabel, labelSelector: { matchExpressions: [otherJobs] } },
      ],
    },
  };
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
