/**
 * NodePool: machines of one sort that come when tasks wait for room, and go when they are idle. How they are fetched and
 * returned is up to two programs, or a webhook, of the operator's.
 *
 * The scheduler decides (`status.wanted`, `leaving`, `reason`); controllers/node-pool carries it out, and writes the rest
 * of the status. A pool that is deleted returns its machines first.
 */
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names, poolFinalizer } from '../names.ts';
import { poolLabel } from '../nodes/node-labels.ts';
import { maxPoolNameLength, nodePoolCauses } from './node-pool-rules.ts';
import { description, type NodePool, nodePoolShape } from './node-pool-schema.ts';
import { wantedNodes } from './pool-size.ts';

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
    { name: 'Nodes', type: 'integer', description: 'Nodes it has.', cell: ({ status }) => status.nodes },
    {
      name: 'Ready',
      type: 'integer',
      description: 'Those that take tasks.',
      cell: ({ status }) => status.ready,
    },
    {
      name: 'Arriving',
      type: 'integer',
      description: 'Machines that are asked for and have not joined.',
      cell: ({ status }) => status.arriving,
    },
    {
      name: 'Wanted',
      type: 'integer',
      description: 'Nodes it is to have.',
      cell: wantedNodes,
    },
    { name: 'Min', type: 'integer', description: 'Machines it always has.', cell: ({ spec }) => spec.min },
    {
      name: 'Max',
      type: 'integer',
      description: 'The most machines there can be.',
      cell: ({ spec }) => spec.max,
    },
    {
      name: 'Status',
      type: 'string',
      description: 'Whether it has what it is to have.',
      cell: ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : stateOf(status)),
    },
    ageColumn,
    {
      name: 'Machine',
      type: 'string',
      priority: 1,
      description: 'What each machine has.',
      cell: ({ spec: { template } }) => `cpu ${template.cpu}, memory ${template.memory}`,
    },
    {
      name: 'Reason',
      type: 'string',
      priority: 1,
      description: 'Why it is to have so many.',
      cell: ({ status }) => status.reason ?? '',
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name, maxPoolNameLength),
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, poolFinalizer),
    validate: nodePoolCauses,
  },
});

/** The reason of the first condition that is not as it should be. */
function stateOf({ conditions = [] }: NodePool['status']): string {
  if (conditions.length === 0) return 'Pending';
  return conditions.find(({ status }) => status !== 'True')?.reason ?? 'Ready';
}
