/** The claims and pods of the end-to-end tests of shared storage. */

export function sharedClaim(name: string, storage: string, spec: object = {}): object {
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name },
    spec: {
      storageClassName: 'shared',
      accessModes: ['ReadWriteMany'],
      resources: { requests: { storage } },
      ...spec,
    },
  };
}

interface PodOptions {
  node: string;
  claim: string;
  script?: string;
  /** The container's CPU request. */
  cpu?: string;
  spec?: object;
}

/** Returns a pod that has the claim at /data. */
export function podWithClaim(
  name: string,
  { node, claim, script = 'exec sleep 100000', cpu, spec }: PodOptions,
): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      nodeSelector: { 'kubernetes.io/hostname': node },
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 'main',
          command: ['sh', '-ec', script],
          resources: { requests: cpu === undefined ? {} : { cpu } },
          volumeMounts: [{ name: 'data', mountPath: '/data' }],
        },
      ],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: claim } }],
      ...spec,
    },
  };
}

export const listOf = (...items: object[]): object => ({ apiVersion: 'v1', kind: 'List', items });
