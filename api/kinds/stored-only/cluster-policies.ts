/**
 * How a Kubernetes API server shares out its time (flowcontrol.apiserver.k8s.io/v1), and which runtimes nodes have
 * (node.k8s.io/v1). Gantry's server has limits of its own (api/server/http/overload.ts), and its nodes one runtime.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind, shown } from './message-kind.ts';

interface FlowSchema extends KubeObject {
  spec: {
    priorityLevelConfiguration: { name: string };
    matchingPrecedence: number;
    distinguisherMethod?: { type: string };
  };
  status: { conditions?: { type?: string; status?: string }[] };
}

export const flowSchemaKind = messageKind<FlowSchema>(names.FlowSchema, {
  description: 'Which requests belong to which priority level; has no effect here.',
  columns: [
    ['PriorityLevel', 'Where its requests wait.', ({ spec }) => spec.priorityLevelConfiguration.name],
    ['MatchingPrecedence', 'Lowest first.', ({ spec }) => spec.matchingPrecedence],
    ['DistinguisherMethod', 'Who shares a queue.', ({ spec }) => shown(spec.distinguisherMethod?.type)],
    [
      'MissingPL',
      'Whether its level is missing.',
      ({ status }) => status.conditions?.find(({ type }) => type === 'Dangling')?.status ?? '?',
    ],
  ],
});

interface PriorityLevel extends KubeObject {
  spec: {
    type: 'Exempt' | 'Limited';
    limited?: {
      nominalConcurrencyShares: number;
      limitResponse?: { queuing?: { queues: number; handSize: number; queueLengthLimit: number } };
    };
  };
}

const queuing = ({ spec }: PriorityLevel) => spec.limited?.limitResponse?.queuing;

export const priorityLevelKind = messageKind<PriorityLevel>(names.PriorityLevelConfiguration, {
  description: 'How many requests of a level are served at once; has no effect here.',
  columns: [
    ['Type', 'Whether it has limits.', ({ spec }) => spec.type],
    ['NominalConcurrencyShares', 'Its part.', ({ spec }) => shown(spec.limited?.nominalConcurrencyShares)],
    ['Queues', 'How many.', (level) => shown(queuing(level)?.queues)],
    ['HandSize', 'Of how many a flow has its choice.', (level) => shown(queuing(level)?.handSize)],
    ['QueueLengthLimit', 'How many may wait in each.', (level) => shown(queuing(level)?.queueLengthLimit)],
  ],
});

export const runtimeClassKind = messageKind<KubeObject & { handler: string }>(names.RuntimeClass, {
  description: 'Which runtime runs a pod that names it.',
  columns: [['Handler', 'What nodes call the runtime.', ({ handler }) => handler]],
  validate: ({ handler }, old) =>
    old && old.handler !== handler ? [{ field: 'handler', message: 'field is immutable' }] : [],
});
