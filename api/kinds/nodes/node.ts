/**
 * Node (core/v1): a machine in the cluster, as its agent reports it. The schema is the subset of the
 * Kubernetes one that Gantry uses.
 */

import type { Static } from 'typebox';
import Type from 'typebox';
import { conditionOf } from '../../meta/conditions.ts';
import { dateColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { conditionsWith, integer } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import {
  choice,
  closedObject,
  describedObject,
  flag,
  list,
  objectShape,
  oneOf,
  opaqueObject,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { defaultNode, defaultNodeStatus, nodeStatusCauses, validateNode } from './node-rules.ts';

export { taints } from './taints.ts';

export const taintShape = describedObject('A taint repels tasks that do not tolerate it.', {
  key: text('Qualified name of the taint.'),
  value: optional(text('The value of the taint.')),
  effect: oneOf(
    ['NoSchedule', 'PreferNoSchedule', 'NoExecute'],
    'The effect of the taint on tasks that do not tolerate it.',
  ),
  timeAdded: optional(time('When the taint was added.')),
});

const nodeSpecShape = describedObject('The desired state of the node.', {
  unschedulable: optional(flag('Whether the node is cordoned, so that no new tasks are scheduled on it.')),
  taints: optional(list(taintShape, 'The taints of the node, which repel tasks that do not tolerate them.')),
  providerID: optional(Type.String()),
  podCIDR: optional(Type.String()),
  configSource: optional(opaqueObject('Ignored: the API server removes this field.')),
  externalID: optional(text('Accepted for Kubernetes compatibility; not used.')),
  podCIDRs: optional(
    Type.Array(Type.String(), { 'x-kubernetes-list-type': 'set', 'x-kubernetes-patch-strategy': 'merge' }),
  ),
});

const nodeInfoFields = [
  'machineID',
  'systemUUID',
  'bootID',
  'kernelVersion',
  'osImage',
  'containerRuntimeVersion',
  'kubeletVersion',
  'kubeProxyVersion',
  'operatingSystem',
  'architecture',
] as const;

const nodeStatusShape = describedObject('The observed state of the node, reported by its agent.', {
  capacity: optional(quantities('The total resources of the node.')),
  allocatable: optional(quantities('The resources of the node that are available to tasks.')),
  reclaimable: optional(
    quantities(
      'The CPU and memory that production-priority tasks request but are not expected to use. Lower-priority tasks can run on these resources (overcommit).',
    ),
  ),
  phase: optional(Type.String()),
  conditions: optional(
    conditionsWith({ lastHeartbeatTime: optional(time('When the condition was last checked.')) }),
  ),
  addresses: optional(
    list(
      closedObject({
        type: withDefault(text('InternalIP, Hostname, …'), ''),
        address: withDefault(Type.String(), ''),
      }),
      'The addresses at which the node is reachable.',
      { mapKeys: ['type'] },
    ),
  ),
  daemonEndpoints: optional(
    closedObject({
      kubeletEndpoint: optional(closedObject({ Port: withDefault(integer('Port of the agent.'), 0) })),
    }),
  ),
  nodeInfo: optional(
    closedObject({
      ...(Object.fromEntries(
        nodeInfoFields.map((field) => [field, withDefault(Type.String(), '')]),
      ) as Record<(typeof nodeInfoFields)[number], Type.TString>),
      swap: optional(
        closedObject({
          capacity: optional(Type.Integer({ description: 'The swap memory of the node, in bytes.' })),
        }),
      ),
    }),
  ),
  devices: optional(
    list(
      closedObject({
        name: text('The name of the device, unique on the node.', { minLength: 1, maxLength: 63 }),
        model: optional(
          text('The model of the GPU. To let tasks select nodes by model, also add it as a node label.'),
        ),
      }),
      'The GPUs of the node. Each GPU provides 1000 of the resource gantry.dev/gpu-milli, which measures thousandths of a GPU.',
      { mapKeys: ['name'], maxItems: 64 },
    ),
  ),
  volumeDirectory: optional(
    text('The directory in which the node stores persistent volumes. If unset, the node cannot host them.'),
  ),
  volumeTypes: optional(
    list(
      text('A volume type, such as nfs, encrypted, or csi/ followed by the name of a CSI driver.'),
      'The types of volumes that the node can mount, besides the basic types that every node supports.',
    ),
  ),
  volumeLimits: optional(
    list(
      closedObject({
        type: text('One of volumeTypes.'),
        count: Type.Integer({ minimum: 0, description: 'The largest number of volumes of this type.' }),
      }),
      "How many volumes the node can use at once, for the types that have a limit. These are the limits in the node's CSINode.",
    ),
  ),
  config: optional(opaqueObject('Ignored: the API server removes this field.')),
  features: optional(
    closedObject({
      supplementalGroupsPolicy: optional(
        choice("Whether the node's runtime supports supplementalGroupsPolicy."),
      ),
    }),
  ),
  runtimeHandlers: optional(
    list(
      closedObject({
        name: withDefault(text('The name of the handler.'), ''),
        features: optional(
          closedObject({
            recursiveReadOnlyMounts: optional(
              choice('Whether the handler supports recursive read-only mounts.'),
            ),
            userNamespaces: optional(choice('Whether the handler supports user namespaces.')),
          }),
        ),
        agentVersion: optional(text('The version of the agent that reported the handler.')),
      }),
      'The container runtime handlers that are available on the node.',
    ),
  ),
  volumesAttached: optional(
    list(
      closedObject({
        name: withDefault(text('The name of the volume.'), ''),
        devicePath: withDefault(text('The path of its device on the node.'), ''),
      }),
      'The CSI volumes that are attached to the node.',
    ),
  ),
  volumesInUse: optional(
    list(Type.String(), 'The CSI volumes that the node may have mounted. They are not detached.'),
  ),
  images: optional(
    list(
      closedObject({
        names: withDefault(Type.Array(Type.String()), []),
        sizeBytes: optional(Type.Integer()),
      }),
      'The container images present on the node.',
    ),
  ),
});

const nodeShape = objectShape(names.Node, 'One machine of the cluster.', {
  spec: withDefault(nodeSpecShape, {}),
  status: withDefault(nodeStatusShape, {}),
});

export type Node = Static<typeof nodeShape>;
export type NodeStatus = Static<typeof nodeStatusShape>;
export type Taint = Static<typeof taintShape>;

export const nodeKind = defineKind<Node>({
  ...names.Node,
  schema: nodeShape,
  selectableFields: {
    'spec.unschedulable': ({ spec }) => String(spec.unschedulable ?? false),
  },
  columns: [
    nameColumn,
    textColumn('Status', 'Whether the node is ready, and whether it is cordoned.', nodeStatusCell),
    textColumn('Roles', 'The roles of the node, from its node-role.kubernetes.io labels.', rolesCell),
    dateColumn(
      'Age',
      'The time since the node joined the cluster.',
      ({ metadata }) => metadata.creationTimestamp,
    ),
    textColumn(
      'Version',
      'The version of the node agent.',
      ({ status }) => status.nodeInfo?.kubeletVersion ?? '',
    ),
    wideOnly(
      textColumn('Internal-IP', 'The internal IP address of the node.', ({ status }) =>
        addressOf(status, 'InternalIP'),
      ),
    ),
    wideOnly(
      textColumn('External-IP', 'The external IP address of the node, if any.', ({ status }) =>
        addressOf(status, 'ExternalIP'),
      ),
    ),
    wideOnly(
      textColumn('OS-Image', 'Operating system.', ({ status }) => status.nodeInfo?.osImage ?? '<unknown>'),
    ),
    wideOnly(
      textColumn('Kernel-Version', 'Kernel.', ({ status }) => status.nodeInfo?.kernelVersion ?? '<unknown>'),
    ),
    wideOnly(
      textColumn(
        'Container-Runtime',
        'The container runtime of the node, and its version.',
        ({ status }) => status.nodeInfo?.containerRuntimeVersion ?? '<unknown>',
      ),
    ),
    wideOnly(
      textColumn(
        'Certificate',
        "The expiry time of the node's certificate, or a description of a problem with the certificate.",
        ({ status }) => conditionOf(status.conditions, 'Certificate')?.message ?? '<unknown>',
      ),
    ),
    textColumn('CPU', 'Allocatable cores.', ({ status }) => status.allocatable?.['cpu'] ?? ''),
    textColumn('Memory', 'Allocatable memory.', ({ status }) => status.allocatable?.['memory'] ?? ''),
  ],
  strategy: {
    keepsInitialStatus: true,
    applyDefaults: defaultNode,
    validate: validateNode,
    applyStatusDefaults: defaultNodeStatus,
    validateStatus: (node) => nodeStatusCauses(node),
  },
});

function nodeStatusCell(node: Node): string {
  const ready = conditionOf(node.status.conditions, 'Ready')?.status;
  const word = ready === 'True' ? 'Ready' : ready === undefined ? 'Unknown' : 'NotReady';
  return node.spec.unschedulable ? `${word},SchedulingDisabled` : word;
}

function addressOf({ addresses = [] }: NodeStatus, type: string): string {
  return addresses.find((each) => each.type === type)?.address ?? '<none>';
}

function rolesCell({ metadata }: Node): string {
  const prefix = 'node-role.kubernetes.io/';
  const roles = Object.keys(metadata.labels ?? {})
    .filter((key) => key.startsWith(prefix))
    .map((key) => key.slice(prefix.length));
  return roles.join(',') || '<none>';
}
