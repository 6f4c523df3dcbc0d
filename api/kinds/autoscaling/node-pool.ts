/**
 * NodePool is an autoscaled group of identical machines. Machines are provisioned when tasks are pending for
 * lack of capacity. Idle machines are deprovisioned. The cluster operator supplies the programs or webhooks
 * for both operations.
 *
 * The scheduler decides the pool's size, and writes that decision to `status.wanted`, `status.leaving` and
 * `status.reason`. controllers/autoscaling/node-pool carries out the decision and writes the rest of the status. When a
 * pool is deleted, its machines are deprovisioned before the object is removed.
 */
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names, poolFinalizer } from '../names.ts';
import { poolLabel } from '../nodes/node-labels.ts';
import { maxPoolNameLength, nodePoolCauses } from './node-pool-rules.ts';
import { description, type NodePool, nodePoolShape } from './node-pool-schema.ts';
import { desiredNodeCount } from './pool-size.ts';

export type { Machine, NodePool, ProviderCall } from './node-pool-schema.ts';

export const nodePoolKind = defineKind<NodePool>({
  ...names.NodePool,
  description,
  schema: nodePoolShape,
  statusSubresource: true,
  scale: {
    specReplicas: ({ spec }) => spec.min,
    statusReplicas: ({ status }) => status.nodes ?? 0,
    selector: ({ metadata }) => `${poolLabel}=${metadata.name}`,
    withReplicas: (pool, min) => ({ ...pool, spec: { ...pool.spec, min } }),
  },
  columns: [
    nameColumn,
    {
      name: 'Nodes',
      type: 'integer',
      description: 'The current number of nodes.',
      cell: ({ status }) => status.nodes,
    },
    {
      name: 'Ready',
      type: 'integer',
      description: 'The number of nodes that are ready to accept tasks.',
      cell: ({ status }) => status.ready,
    },
    {
      name: 'Arriving',
      type: 'integer',
      description: 'The number of machines that were requested but have not joined yet.',
      cell: ({ status }) => status.arriving,
    },
    {
      name: 'Wanted',
      type: 'integer',
      description: 'The desired number of nodes.',
      cell: desiredNodeCount,
    },
    {
      name: 'Min',
      type: 'integer',
      description: 'The minimum number of machines.',
      cell: ({ spec }) => spec.min,
    },
    {
      name: 'Max',
      type: 'integer',
      description: 'The maximum number of machines.',
      cell: ({ spec }) => spec.max,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'The status of the pool: Ready, or the reason why it is not in its desired state.',
      cell: ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : poolStatusCell(status)),
    },
    ageColumn,
    {
      name: 'Machine',
      type: 'string',
      priority: 1,
      description: 'The CPU and memory of each machine.',
      cell: ({ spec: { template } }) => `cpu ${template.cpu}, memory ${template.memory}`,
    },
    {
      name: 'Reason',
      type: 'string',
      priority: 1,
      description: 'Why the autoscaler chose the current desired number of nodes.',
      cell: ({ status }) => status.reason ?? '',
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name, maxPoolNameLength),
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, poolFinalizer),
    validate: nodePoolCauses,
  },
});

/**
 * Returns the STATUS column: the reason of the first condition that is not True, `Ready` if all are True, or
 * `Pending` if there are none yet.
 */
function poolStatusCell({ conditions = [] }: NodePool['status']): string {
  if (conditions.length === 0) return 'Pending';
  return conditions.find(({ status }) => status !== 'True')?.reason ?? 'Ready';
}
