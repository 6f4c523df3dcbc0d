/** The permissions that a hub needs in a member cluster. `gantry member add` grants exactly these. */
import type { PolicyRule } from '../access/policy-rule.ts';
import { systemNamespace } from '../names.ts';

const read = ['get', 'list', 'watch'];
const write = ['create', 'update', 'patch', 'delete'];

/** The namespaced resources that users may read through the hub, by API group. */
export const readableResources: ReadonlyMap<string, string[]> = new Map([
  ['', ['events', 'persistentvolumeclaims', 'pods', 'pods/log', 'services']],
  ['apps', ['daemonsets', 'deployments', 'replicasets', 'statefulsets']],
  ['batch', ['cronjobs', 'jobs']],
  // These include every kind that can raise an alert.
  [
    'gantry.dev',
    [
      'applications',
      'cronjobs',
      'cronworkflows',
      'jobs',
      'probes',
      'tasks',
      'tasks/log',
      'volumebackupschedules',
      'workflows',
    ],
  ],
  ['metrics.k8s.io', ['pods', 'tasks']],
]);

/** The API groups whose resource `nodes` users may read through the hub. */
export const nodeGroups: readonly string[] = ['', 'metrics.k8s.io'];

/** The cluster-wide rules, with which the hub identifies the member and computes its free capacity. */
export const hubClusterRules: PolicyRule[] = [
  { verbs: ['get'], apiGroups: [''], resources: ['namespaces'], resourceNames: [systemNamespace] },
  { verbs: read, apiGroups: [''], resources: ['nodes', 'pods'] },
  { verbs: read, apiGroups: ['gantry.dev'], resources: ['tasks'] },
  { verbs: read, apiGroups: ['metrics.k8s.io'], resources: ['nodes'] },
  // The hub sends a job only to a member that has its RuntimeClass.
  { verbs: ['get'], apiGroups: ['node.k8s.io'], resources: ['runtimeclasses'] },
];

/** The rules for each namespace that may use the member. */
export const hubNamespaceRules: PolicyRule[] = [
  ...Array.from(readableResources, ([group, resources]) => ({ verbs: read, apiGroups: [group], resources })),
  { verbs: write, apiGroups: ['batch', 'gantry.dev'], resources: ['jobs'] },
  { verbs: write, apiGroups: ['apps'], resources: ['deployments'] },
  { verbs: write, apiGroups: [''], resources: ['services'] },
  // The hub sends a job only to a member that has the objects to which the job refers.
  { verbs: ['get'], apiGroups: [''], resources: ['configmaps', 'secrets', 'serviceaccounts'] },
];
