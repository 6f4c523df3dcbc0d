/** Manifests for tests of volumes that several nodes can mount. */

export function claimOf(name: string, storageClassName: string, accessMode = 'ReadWriteMany'): object {
  const spec = {
    storageClassName,
    accessModes: [accessMode],
    resources: { requests: { storage: '8Mi' } },
  };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec };
}

/** Returns a pod that mounts the volume at /data and keeps running. */
export function podWith(
  name: string,
  source: object,
  {
    node,
    subPath,
    hasImage = true,
    ...spec
  }: { node?: string; subPath?: string; hasImage?: boolean; [field: string]: unknown } = {},
): object {
  const volumeMounts = [{ name: 'data', mountPath: '/data', subPath }];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      nodeSelector: node === undefined ? {} : { 'kubernetes.io/hostname': node },
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name: 'main',
          ...(hasImage ? { image: 'busybox' } : {}),
          command: ['sleep', '100000'],
          volumeMounts,
        },
      ],
      volumes: [{ name: 'data', ...source }],
      ...spec,
    },
  };
}
