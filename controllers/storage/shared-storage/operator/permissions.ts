/** The operator's RBAC rules. */
import type { ClusterRole } from '../../../../api/kinds/resources.ts';
import { sharedStorage } from '../../../../api/kinds/storage/shared-storage.ts';

/** The name of the operator's roles and of their bindings. */
export const roleName = `gantry:${sharedStorage.name}`;

type Rules = NonNullable<ClusterRole['rules']>;

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch'];

export const clusterRules: Rules = [
  { apiGroups: [''], resources: ['nodes'], verbs: read },
  { apiGroups: ['storage.k8s.io'], resources: ['storageclasses'], verbs: read },
  { apiGroups: ['storage.k8s.io'], resources: ['volumeattachments'], verbs: [...read, 'update'] },
  { apiGroups: ['storage.k8s.io'], resources: ['volumeattachments/status'], verbs: ['update'] },
  { apiGroups: [''], resources: ['persistentvolumes'], verbs: [...read, ...write, 'delete'] },
  { apiGroups: [''], resources: ['persistentvolumeclaims'], verbs: [...read, 'patch'] },
  { apiGroups: [''], resources: ['persistentvolumeclaims/status'], verbs: ['update'] },
  { apiGroups: [''], resources: ['events'], verbs: ['get', ...write] },
];

/** The rules for kube-system. */
export const namespaceRules: Rules = [
  { apiGroups: [''], resources: ['configmaps'], verbs: ['get'] },
  { apiGroups: [''], resources: ['secrets'], verbs: ['create', 'patch', 'delete'] },
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: [...read, ...write] },
];
